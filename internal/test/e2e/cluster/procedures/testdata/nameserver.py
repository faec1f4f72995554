"""Usage: nameserver.py ADDRESS. Answers from the files names/HOST, and ignores a client while silent/CLIENT exists."""
import pathlib
import socket
import struct
import sys

HEADER_SIZE, TYPE_A, RESPONSE, NO_SUCH_NAME = 12, b"\0\1", 0x8180, 3

port = socket.socket(type=socket.SOCK_DGRAM)
port.bind((sys.argv[1], 53))
while True:
    query, client = port.recvfrom(2000)
    if pathlib.Path("silent", client[0]).exists():
        continue
    question = query[HEADER_SIZE:query.index(0, HEADER_SIZE) + 5]
    record = pathlib.Path("names", question[1:1 + question[0]].decode())
    flags, answer = RESPONSE, b""
    if not record.is_file():
        flags |= NO_SUCH_NAME
    elif question[-4:-2] == TYPE_A:
        answer = question + struct.pack("!IH", 0, 4) + socket.inet_aton(record.read_text())
    port.sendto(query[:2] + struct.pack("!5H", flags, 1, bool(answer), 0, 0) + question + answer, client)
