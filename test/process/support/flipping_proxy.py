"""A proxy that corrupts the traffic between peers."""
import socket
import threading


class FlippingProxy:
    """Stands before a server's port. Once it is told to, it flips a bit in the length of the next
    frame that passes in that direction, whatever else the kernel's checksums would have seen."""

    def __init__(self, port, behind):
        self.behind = behind
        self.flip = threading.Event()
        self.flipped = 0
        self.listener = socket.create_server(("127.0.0.1", port), backlog=16)
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            try:
                front, _ = self.listener.accept()
            except OSError:
                return
            try:
                back = socket.create_connection(("127.0.0.1", self.behind))
            except OSError:
                front.close()
                continue
            threading.Thread(target=self.carry, args=(front, back, True), daemon=True).start()
            threading.Thread(target=self.carry, args=(back, front, False), daemon=True).start()

    def exactly(self, source, size):
        data = b""
        while len(data) < size:
            part = source.recv(size - len(data))
            if not part:
                raise ConnectionError
            data += part
        return data

    def carry(self, source, target, forth):
        try:
            while True:
                length = self.exactly(source, 4)
                rest = self.exactly(source, int.from_bytes(length, "little"))
                if forth and rest[0] == 1 and self.flip.is_set():
                    self.flip.clear()
                    self.flipped += 1
                    length = bytes([length[0], length[1], length[2] ^ 8, length[3]])  # 512 KiB more
                target.sendall(length + rest)
        except (OSError, ConnectionError):
            for end in (source, target):
                try:
                    end.shutdown(socket.SHUT_RDWR)
                except OSError:
                    pass

    def close(self):
        self.listener.close()
