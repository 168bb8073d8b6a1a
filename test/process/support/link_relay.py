"""A TCP relay between a gateway and one server. It ends links without a restart, and at the worst moments."""
import contextlib
import socket
import threading

from cluster import free_ports


class Passage:
    """One relayed connection."""

    def __init__(self, relay, gateway, server):
        self.relay, self.gateway, self.server = relay, gateway, server
        self.held = []  # input that the server has not got
        self.is_abandoned = False  # the server is not told that the gateway has gone
        self.holds_input = self.drops_output = False
        self.pumps = [threading.Thread(target=pump, daemon=True) for pump in (self.pump_input, self.pump_output)]
        for side in gateway, server:
            side.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for pump in self.pumps:
            pump.start()

    def pump_input(self):
        with contextlib.suppress(OSError):
            while data := self.gateway.recv(1 << 16):
                self.relay.input_bytes += len(data)
                self.held.append(data) if self.holds_input else self.server.sendall(data)
        if not self.is_abandoned:
            self.close()

    def pump_output(self):
        with contextlib.suppress(OSError):
            while data := self.server.recv(1 << 16):
                if not self.drops_output:
                    self.gateway.sendall(data)
        self.close()

    def abandon(self):
        """Closes only the gateway's side."""
        self.is_abandoned = self.drops_output = True
        shut(self.gateway)
        self.pumps[0].join()

    def deliver_held_input(self):
        with contextlib.suppress(OSError):
            self.server.sendall(b"".join(self.held))

    def close(self):
        shut(self.gateway)
        shut(self.server)
        self.relay.passages.discard(self)


def shut(side):
    with contextlib.suppress(OSError):
        side.shutdown(socket.SHUT_RDWR)


class Relay:
    def __init__(self, case, server):
        self.target = server.host, server.port
        self.port, = free_ports(1)
        self.address = f"127.0.0.1:{self.port}"
        self.passages = set()
        self.input_bytes = 0
        self.listener = case.enterContext(socket.create_server(("127.0.0.1", self.port)))
        case.addCleanup(self.cut)
        case.addCleanup(shut, self.listener)
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                gateway, _ = self.listener.accept()
                try:
                    self.passages.add(Passage(self, gateway, socket.create_connection(self.target)))
                except OSError:
                    gateway.close()

    def hold_input(self):
        """This and the next method apply to the present connections, and return them."""
        for passage in (passages := self.passages.copy()):
            passage.holds_input = True
        return passages

    def drop_output(self):
        for passage in (passages := self.passages.copy()):
            passage.drops_output = True
        return passages

    def cut(self):
        for passage in self.passages.copy():
            passage.close()
