"""`stopwatch.py PORT` prints the time and the result of each write that a nested guest reports. Standard library only.

The guest sends the status register of its IDE disk through a serial port, which QEMU forwards as UDP.
"""

import socket
import sys
import time

_ERROR_BIT = 0x01

if __name__ == "__main__":
    with socket.socket(type=socket.SOCK_DGRAM) as serial:
        serial.bind(("127.0.0.1", int(sys.argv[1])))
        while True:
            status = serial.recv(1)[0]
            print(time.time(), "failed" if status & _ERROR_BIT else "written", flush=True)
