"""protoc, behind the protocol of `foreign-client.ts`."""
import base64
import importlib
import os
import sys
import tempfile

import grpc_tools
from google.protobuf.descriptor_pb2 import FileDescriptorSet
from grpc_tools import protoc

sys.path.insert(0, os.path.dirname(os.path.dirname(__file__)))
from json_lines import serve


def compile_file(text, imports, name="default"):
    """Returns the descriptor in base64, or None if protoc refuses the file."""
    with tempfile.TemporaryDirectory() as folder:
        for path, content in {**imports, name: text}.items():
            with open(os.path.join(folder, path), "w", encoding="utf-8") as file:
                file.write(content)
        out = os.path.join(folder, "out")
        well_known = os.path.join(os.path.dirname(grpc_tools.__file__), "_proto")
        if protoc.main(["protoc", f"-I{folder}", f"-I{well_known}", f"-o{out}", "--retain_options", name]) != 0:
            return None
        with open(out, "rb") as file:
            return base64.b64encode(FileDescriptorSet.FromString(file.read()).file[0].SerializeToString()).decode()


def shipped(module):
    """Returns the descriptor that a package has compiled in."""
    return base64.b64encode(importlib.import_module(module).DESCRIPTOR.serialized_pb).decode()


serve({"compile": compile_file, "shipped": shipped})
