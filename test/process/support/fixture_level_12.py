"""The writes of a data fixture that need feature level 12.

The users of the other writes have no channels. Only the transcripts pin what a backlog of due keys hides."""
from cluster import Server
from fixture_level_9 import write_lines

# "@" stands for the key prefix.
WRITES = """RPUSH @unsorted 10 9 1e1 -2.5 010; MSET @weight9 1 @weight10 1 @weight010 0; HSET @row9 name nine;
    SORT @unsorted STORE @sorted; SORT @unsorted ALPHA DESC LIMIT 1 3 STORE @sortedtext;
    SORT @unsorted BY @weight* GET @row*->name GET # STORE @sortedby;
    XGROUP CREATE @overtaken g 0 MKSTREAM; XADD @overtaken 1-1 a 1; XREADGROUP GROUP g c NOACK STREAMS @overtaken >;
    XADD @overtaken 2-1 a 2; XADD @overtaken 3-1 a 3; XADD @overtaken MAXLEN 1 4-1 a 4;
    XREADGROUP GROUP g c NOACK STREAMS @overtaken >; XGROUP CREATE @overtaken capped 0 ENTRIESREAD 99"""


def write_after_a_flush(server: Server, prefix: str) -> None:
    """The store cannot tell whether the watched key has changed, so the client port repeats the transaction."""
    with server.client(db=3) as other, other.pipeline() as watcher:
        other.set("flushed", 1)
        watcher.watch("missing")
        other.flushdb()
        watcher.multi()
        watcher.set(prefix + ":unsure", 1).move(prefix + ":unsure", 0).execute()


def write(server: Server, prefix: str, scripts: bool) -> None:
    client = server.client()
    client.response_callbacks = {}
    write_lines(client, prefix, WRITES)
    write_after_a_flush(server, prefix)
    if scripts:  # with tracking, the entry asks for a report of the keys that it reads
        with server.client(single_connection_client=True) as tracker:
            tracker.client_tracking_on(clientid=tracker.client_id())
            tracker.eval("redis.call('SET', ARGV[1] .. ':undeclared', redis.call('GET', ARGV[1] .. ':a'))", 0, prefix)
