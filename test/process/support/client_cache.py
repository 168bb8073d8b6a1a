"""A client-side cache that follows invalidation messages."""
from cluster import wait_until
from mailraft.harness import resp
from wire import Wire, as_text


class Cache(Wire):
    """A RESP3 client that caches GET without any defence against a message that overtakes a reply."""

    def __init__(self, case, server, options="", *credentials):
        self.values, self.pushes = {}, []
        super().__init__(case, server, *credentials)
        self("HELLO 3")
        if options is not None:
            case.assertEqual(self("CLIENT TRACKING on " + options), "+OK")

    def take(self):
        """Processes one push and returns None, or returns the next reply in a list."""
        value = resp.read_value(self.file)
        if value is None:
            raise ConnectionError("closed")
        if value[0] != ">":
            return [as_text(value)]
        kind, keys = as_text(value)
        keys = None if keys == "_" else keys
        self.pushes.append(keys if kind == "invalidate" else (kind, keys))
        if kind == "invalidate":
            for key in list(self.values) if keys is None else keys:
                self.values.pop(key, None)
        return None

    def read(self):
        while (reply := self.take()) is None:
            pass
        return reply[0]

    def get(self, *keys):
        self.send(*(("GET", key) for key in keys))
        for key in keys:
            if not (value := self.read()).startswith("-"):
                self.values[key] = value

    def next_push(self):
        while not self.pushes:
            assert self.take() is None
        return self.pushes.pop(0)

    def sync(self):
        """The pushes for all acknowledged writes."""
        wait_until("the barrier passes", lambda: isinstance(self("RAFT.BARRIER"), int))
        pushes, self.pushes = self.pushes, []
        return pushes
