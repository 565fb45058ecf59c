"""TCP proxies on loopback, which make a server seem distant or slow, or count its bytes."""

import math
import queue
import socket
import time
from abc import ABC, abstractmethod
from contextlib import suppress
from threading import Lock, Thread

from .harness import Bench

BURST_SECONDS = 0.01  # the unused time that a limited connection may make up for


class Proxy(ABC):
    """Accepts the clients of a local port on another one."""

    def __init__(self, b: Bench, port: int) -> None:
        self.target = port
        self.listener = b.enter_context(socket.create_server(("127.0.0.1", 0)))
        self.port: int = self.listener.getsockname()[1]
        Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        with suppress(OSError):  # the listener is closed
            while True:
                client, _ = self.listener.accept()
                Thread(target=self.serve, args=(client,), daemon=True).start()

    @abstractmethod
    def serve(self, client: socket.socket) -> None:
        """Relays one connection until it ends."""


class MeteredServer(Proxy):
    """Counts the bytes that a server sends. It has no queue, so it reads only as fast as the client.

    bytes_per_second limits each direction of each connection.
    """

    def __init__(self, b: Bench, port: int, bytes_per_second: float = math.inf) -> None:
        self.bytes_per_second = bytes_per_second
        self.sent = 0
        self.lock = Lock()
        super().__init__(b, port)

    def serve(self, client: socket.socket) -> None:
        with client, socket.create_connection(("127.0.0.1", self.target)) as server:

            def relay(sender: socket.socket, receiver: socket.socket) -> None:
                with suppress(OSError):
                    receiver.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    due = 0.0
                    while data := sender.recv(1 << 16):
                        now = time.monotonic()
                        due = max(due, now - BURST_SECONDS) + len(data) / self.bytes_per_second
                        if due > now:
                            time.sleep(due - now)

                        receiver.sendall(data)
                        if sender is server:
                            with self.lock:
                                self.sent += len(data)

                with suppress(OSError):
                    receiver.shutdown(socket.SHUT_RDWR)

            replies = Thread(target=relay, args=(server, client), daemon=True)
            replies.start()
            relay(client, server)
            replies.join()


class DistantServer(Proxy):
    """Delays the traffic to a local port, and counts how often a client sends after a reply."""

    def __init__(self, b: Bench, port: int, round_trip_seconds: float) -> None:
        self.delay = round_trip_seconds / 2
        self.requests = 0
        super().__init__(b, port)

    def serve(self, client: socket.socket) -> None:
        with client, socket.create_connection(("127.0.0.1", self.target)) as server:
            last_sender = server

            def relay(sender: socket.socket, receiver: socket.socket) -> None:
                nonlocal last_sender
                packets: queue.Queue[tuple[float, bytes] | None] = queue.Queue()
                delivery = Thread(target=deliver, args=(packets, receiver), daemon=True)
                delivery.start()

                with suppress(OSError):
                    while data := sender.recv(1 << 20):
                        if sender is client and last_sender is server:
                            self.requests += 1
                        last_sender = sender
                        packets.put((time.monotonic() + self.delay, data))

                packets.put(None)
                delivery.join()

            replies = Thread(target=relay, args=(server, client), daemon=True)
            replies.start()
            relay(client, server)
            replies.join()


def deliver(packets: queue.Queue[tuple[float, bytes] | None], receiver: socket.socket) -> None:
    """Sends each packet when it is due, and ends the connection at None."""
    with suppress(OSError):
        receiver.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while packet := packets.get():
            due, data = packet
            time.sleep(max(0.0, due - time.monotonic()))
            receiver.sendall(data)
        receiver.shutdown(socket.SHUT_RDWR)
