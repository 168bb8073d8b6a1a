"""Reads the command table of a server, and makes an example of each command."""


def pairs(flat):
    return dict(zip(flat[::2], flat[1::2]))


def table(wire):
    """Commands and subcommands by name."""
    return {entry[0]: entry for command in wire("COMMAND") for entry in (command, *command[9])}


def example(entry):
    """A call with the right number of words, and its keys according to the key specs."""
    name = entry[0].split("|")
    words = name + [f"w{i}" for i in range(len(name), abs(entry[1]) + (2 if entry[1] < 0 else 0))]
    keys = []
    for spec in map(pairs, entry[8]):
        begin, find = (pairs(pairs(spec[part])["spec"]) for part in ("begin_search", "find_keys"))
        if not begin:  # SORT's options
            continue
        if "keyword" in begin:
            words[begin["startfrom"]:] = [begin["keyword"], "a", "b", "0", "0"]
            keys += ["a", "b"]
        elif "keynumidx" in find:
            words[begin["index"]] = "2"
            keys += words[begin["index"] + 1:][:2]
        elif "+not_key" not in spec["flags"]:
            last = find["lastkey"] + (len(words) if find["lastkey"] < 0 else begin["index"])
            keys += words[begin["index"]:last + 1:find["keystep"]]
    return words, keys
