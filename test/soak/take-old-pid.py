"""take-old-pid.py LOCK TALLY COMMAND...: becomes COMMAND, after giving the pid in the file LOCK to a process of root. Adds that pid to the file TALLY."""

import ctypes
import errno
import json
import os
import signal
import sys

CLONE3 = 435


def fork_as(pid):
    """Forks a child with this pid. Returns 0 in the child. Returns None if another process has the pid already."""
    wanted = ctypes.c_int(pid)
    # struct clone_args, up to set_tid_size. Its fifth field is exit_signal.
    arguments = (ctypes.c_uint64 * 10)(0, 0, 0, 0, signal.SIGCHLD, 0, 0, 0, ctypes.addressof(wanted), 1)
    child = ctypes.PyDLL(None, use_errno=True).syscall(CLONE3, arguments, ctypes.c_size_t(ctypes.sizeof(arguments)))
    if child >= 0:
        return child
    if ctypes.get_errno() != errno.EEXIST:
        raise OSError(ctypes.get_errno(), f"the pid {pid} cannot be taken")
    return None


lock, tally, *command = sys.argv[1:]
if os.path.exists(lock):
    with open(lock) as file:
        pid = json.load(file)["pid"]
    # The child waits for the end of a pipe that COMMAND inherits. A user's process may not send root's a signal when it ends.
    reading, writing = os.pipe()
    if fork_as(pid) == 0:
        os.dup2(reading, 0)
        os.closerange(1, writing + 1)
        os.read(0, 1)
        os._exit(0)
    os.set_inheritable(writing, True)
    with open(tally, "a") as file:
        print(pid, file=file)
os.execvp(command[0], command)
