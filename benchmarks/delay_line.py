"""Delays every packet that is routed into a new TUN device, for kernels without netem: delay_line.py DEVICE MS."""

import collections
import fcntl
import os
import select
import struct
import sys
import time

TUNSETIFF = 0x400454CA
IFF_TUN_NO_PI = 0x1001
MAX_PACKET_BYTES = 65_535


def main(device: str, delay_seconds: float) -> None:
    tun = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(tun, TUNSETIFF, struct.pack("16sH", device.encode(), IFF_TUN_NO_PI))
    print("ready", flush=True)
    queue: collections.deque[tuple[float, bytes]] = collections.deque()
    while True:
        timeout = max(0.0, queue[0][0] - time.monotonic()) if queue else None
        if select.select([tun], [], [], timeout)[0]:
            queue.append((time.monotonic() + delay_seconds, os.read(tun, MAX_PACKET_BYTES)))
        while queue and queue[0][0] <= time.monotonic():
            os.write(tun, queue.popleft()[1])


if __name__ == "__main__":
    main(sys.argv[1], float(sys.argv[2]) / 1000)
