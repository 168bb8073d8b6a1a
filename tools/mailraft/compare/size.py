"""What the designs weigh: lines, functions, complexity, and the places that touch what is delicate.

Places are counted from the calls in a design's folder, so that no design is asked how many it
has."""
import subprocess

from mailraft.compare import drawing, follow
from mailraft.compare.page import Code, Lines, Ref
from mailraft.compare.source import calls_in

# What the designs do alike, beside the rules.
SHARED_ROOMS = ("server/replica/",)


def measure_functions(source, paths):
    """pmccabe's view: (complexity, lines, file, line, name) of each function."""
    words = ["pmccabe"] + sorted(paths)
    printed = subprocess.run(words, cwd=source.top, check=True, stdout=subprocess.PIPE,
                             text=True).stdout
    for line in printed.splitlines():
        complexity, _, _, _, length, place, name = line.replace("\t", " ").split()[:7]
        path, first = place.rstrip("):").split("(")
        yield int(complexity), int(length), path, int(first), name.rstrip(":")


KEYS = {**dict.fromkeys(follow.TRANSITIONS, "state"), "check_term": "term", "input_of": "term",
        "server_flush": "save", "server_store_state": "save", "server_store_log": "save",
        "server_collect": "wait", "mailbox_collect": "wait", "condition_wait": "wait",
        "condition_wait_until": "wait", "mutex_lock": "lock"}


class Place:
    def __init__(self, function, line):
        self.function = function
        self.line = line


def places(source, design):
    """key -> the places in this design that do it."""
    found = {key: [] for key, _ in PLACES}
    for function in source.functions_of(design):
        tokens = function.body
        for i, token in enumerate(tokens[1:-1], 1):
            if token in ("DISK_FAILED", "LEADERSHIP_RECEIVED"):
                found["state"].append(Place(function, token.line))
            if token == "deadline_ns" and tokens[i + 1] == "=":
                found["timer"].append(Place(function, token.line))
        for call in calls_in(tokens, function):
            if call.name in KEYS:
                found[KEYS[call.name]].append(Place(function, call.line))
    return found


PLACES = (("state", "that decide a transition"),
          ("timer", "that set the election timer"),
          ("term", "that check a message's term"),
          ("save", "that save to disk, or flush: save and send"),
          ("wait", "that wait for something to happen"),
          ("lock", "that take a lock"))


def group(source, paths):
    functions = list(measure_functions(source, [p for p in paths if p.endswith(".c")]))
    return {"lines": sum(source.files[p].code_lines() for p in paths),
            "files": sum(1 for p in paths if p.endswith(".c")),
            "functions": functions}


def groups(source):
    """Each design, then what they share: name -> its measures."""
    found = {}
    for design in source.variants:
        found[design] = group(source, [f.path for f in source.files_of(design)])
    found["shared: rules"] = group(source, [p for p in source.files
                                            if p.startswith("server/rules/")])
    found["shared: a server's work"] = group(source, [
        p for p in source.files if p.startswith(SHARED_ROOMS)])
    return found


def size_rows(found):
    def row(name, value):
        return [name] + [str(value(g)) for g in found.values()]

    def complexity(g):
        return [f[0] for f in g["functions"]]

    return [row("lines of code, without comments and blanks", lambda g: g["lines"]),
            row("C files", lambda g: g["files"]),
            row("functions", lambda g: len(g["functions"])),
            row("complexity, sum", lambda g: sum(complexity(g))),
            row("complexity, mean", lambda g: "%.1f" % (sum(complexity(g)) /
                                                        len(complexity(g)))),
            row("complexity, max", lambda g: max(complexity(g))),
            row("longest function, lines", lambda g: max(f[1] for f in g["functions"]))]


def function_rows(source, found, count=8):
    """The most complex functions of each design, one below the other."""
    columns = []
    for design in source.variants:
        worst = sorted(found[design]["functions"], reverse=True)[:count]
        columns.append([[Ref(path, line, name), " %d" % complexity]
                        for complexity, _, path, line, name in worst])
    for i in range(count):
        yield [str(i + 1)] + [column[i] if i < len(column) else "" for column in columns]


def place_rows(source):
    counted = {design: places(source, design) for design in source.variants}
    for key, words in PLACES:
        row = ["places " + words]
        for design in source.variants:
            found = counted[design][key]
            row.append(Lines([[str(len(found))]] + [
                [Ref(p.function.file, p.line), " ", Code(p.function.name)] for p in found]))
        yield row


def place_counts(source, design):
    return {key: len(found) for key, found in places(source, design).items()}


def charts(source, sizes):
    """{title: picture} of what the sources say about a design in one number."""
    numbers = {}
    for design in source.variants:
        complexities = [function[0] for function in sizes[design]["functions"]]
        counts = place_counts(source, design)
        for title, value in [("lines of control flow", sizes[design]["lines"]), ("functions", len(complexities)),
                             ("complexity of all functions", sum(complexities)),
                             ("complexity of the worst function", max(complexities))] + [
                                 ("places " + words, counts[key]) for key, words in PLACES]:
            numbers.setdefault(title, []).append((design, value, None))
    return {title: drawing.bar_chart(title, bars) for title, bars in numbers.items()}
