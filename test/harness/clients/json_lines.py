"""The protocol of `foreign-client.ts`, for programs in Python."""
import json
import sys

LOGIN = json.loads(sys.argv[2]) if len(sys.argv) > 2 else None


def print_event(**event):
    print(json.dumps(event), flush=True)


def serve(abilities):
    """Reads calls, one a line, and answers each before it reads the next one."""
    for line in sys.stdin:
        call = json.loads(line)
        try:
            print_event(result=abilities[call.pop("do")](**call))
        except Exception as error:
            print_event(failure=repr(error))
