"""The reference solution of lab 5. To try it, copy it into a directory made by `raftlab new 5`."""
import frames


class Service(frames.Replica):
    def __init__(self):
        self.values = {}
        self.last_append = {}  # by client: [seq, result]
        self.waiting = {}  # by index: (term, request ID); not replicated

    def on_request(self, request_id, request):
        place = self.propose(request)
        if place is None:
            self.refuse(request_id)
            return
        index, term = place
        if index in self.waiting:  # proposed in an earlier term, and lost
            self.refuse(self.waiting[index][1])
        self.waiting[index] = term, request_id

    def on_apply(self, index, term, command):
        result = None if command is None else self.execute(command)
        if index in self.waiting:
            proposed_term, request_id = self.waiting.pop(index)
            if proposed_term == term:
                self.reply(request_id, result)
            else:
                self.refuse(request_id)

    def execute(self, request):
        key, client = request["key"], request["client"]
        if request["op"] == "get":
            return self.values.get(key, "")
        last_seq, result = self.last_append.get(client, (0, None))
        if request["seq"] > last_seq:
            self.values[key] = self.values.get(key, "") + request["value"]
            result = len(self.values[key])
            self.last_append[client] = [request["seq"], result]
        return result

    def on_role(self, term, is_leader):
        pass

    def on_snapshot(self):
        return {"values": self.values, "last_append": self.last_append}

    def on_restore(self, index, state):
        self.values = state["values"]
        self.last_append = state["last_append"]


Service().run()
