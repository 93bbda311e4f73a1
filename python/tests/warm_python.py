"""A stand-in for `python` that forks from a server, because importing PyTorch takes longer than most scripts.

Unlike a process of `multiprocessing`, a script gets the command's streams and environment, and ends through the
interpreter's usual exit. It cannot show what happens at startup or during the import of PyTorch. It gets no signals,
but is killed when the command ends.
"""

import contextlib
import gc
import json
import os
import select
import signal
import socket
import sys
import threading
import types

STREAMS = [0, 1, 2]


def request(address, arguments):
    """Returns the script's exit status."""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(address)
        socket.send_fds(connection, [b"\0"], STREAMS)
        connection.sendall(json.dumps([arguments, os.getcwd(), dict(os.environ)]).encode() + b"\n")
        return connection.recv(1)[0]


def serve(address):
    """Serves until its standard input ends. Returns only in a forked process, with the connection of its command."""
    gc.disable()
    import torch._dynamo  # noqa: F401

    # The garbage collector would copy the pages of all modules.
    gc.freeze()
    gc.enable()
    with socket.create_server(address, family=socket.AF_UNIX) as server:
        print("ready", flush=True)
        while server in select.select([server, sys.stdin], [], [])[0]:
            with contextlib.suppress(ChildProcessError):
                os.waitpid(-1, os.WNOHANG)
            connection, _ = server.accept()
            if os.fork() == 0:
                return connection
            connection.close()
    os._exit(0)


def supervise(script, connection):
    def kill_when_the_command_ends():
        connection.recv(1)
        os.kill(script, signal.SIGKILL)

    threading.Thread(target=kill_when_the_command_ends).start()
    try:
        status = os.waitstatus_to_exitcode(os.waitpid(script, 0)[1])
        connection.send(bytes([status if status >= 0 else 128 - status]))
    finally:
        os._exit(0)


def run(connection):
    with connection, connection.makefile() as lines:
        _, streams, _, _ = socket.recv_fds(connection, 1, len(STREAMS))
        arguments, folder, environment = json.loads(lines.readline())
        if script := os.fork():
            supervise(script, connection)
    for stream, number in zip(streams, STREAMS):
        os.dup2(stream, number)
        os.close(stream)
    os.chdir(folder)
    os.environ.clear()
    os.environ.update(environment)
    sys.modules["torch"].seed()
    # torchrun passes `-u`.
    first, *rest = arguments[arguments[0] == "-u" :]
    main = sys.modules["__main__"] = types.ModuleType("__main__")
    if first == "-c":
        source, *rest = rest
    else:
        with open(first) as file:
            source, main.__file__ = file.read(), first
    sys.argv = [first, *rest]
    sys.path[:1] = [os.path.dirname(first), *environment.get("PYTHONPATH", "").split(os.pathsep)]
    exec(compile(source, first, "exec"), vars(main))


if __name__ == "__main__":
    if arguments := sys.argv[2:]:
        sys.exit(request(sys.argv[1], arguments))
    run(serve(sys.argv[1]))
