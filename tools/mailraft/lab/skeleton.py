"""Makes a student's files from the shipped sources: with the holes of holes.txt, or with a mistake."""
import textwrap

from mailraft.lab.course import DESIGNS, EXIT_DATA, HERE, LABS, ROOT, Refused, read
from mailraft.harness import edits

MARK = "TODO"


class Hole:
    def __init__(self, where, number, lab, path, function, *designs):
        self.where, self.number, self.lab = where, number, int(lab)
        self.path, self.function, self.designs = path, function, designs or DESIGNS
        self.bounds, self.stub, self.task = {}, [], []

    def stale(self, why):
        return Refused(EXIT_DATA, "%s: the hole no longer fits %s in %s: %s"
                       % (self.where, self.function, self.path, why))

    def place(self, lines):
        """The lines [first, last) to cut."""
        found = edits.extent(lines, self.function)
        if len(found) != 1:
            raise self.stale("%d functions have that name" % len(found))
        first, last = lines.index("{", found[0][0]) + 1, found[0][1] - 1
        for word, text in self.bounds.items():
            found = [at for at in range(first, last) if lines[at].lstrip().startswith(text)]
            if not found or len(found) > 1 and word != "until":
                raise self.stale("%d lines begin with \"%s\"" % (len(found), text))
            if word == "until":
                last = found[0]
            else:
                first = found[0] + (word == "after")
        cut = "".join(lines[first:last])
        if ";" not in cut or cut.count("{") != cut.count("}"):
            raise self.stale("it does not consist of whole statements")
        return first, last

    def cut(self, text):
        lines = text.split("\n")
        first, last = self.place(lines)
        indent = " " * (len(lines[first]) - len(lines[first].lstrip()))
        comment = textwrap.wrap("%s %d: %s" % (MARK, self.number, " ".join(self.task)), 97,
                                initial_indent=indent + "/* ", subsequent_indent=indent + " * ",
                                break_on_hyphens=False)
        comment[-1] += " */"
        lines[first:last] = comment + [indent + code + " /* placeholder */" for code in self.stub]
        return "\n".join(lines)


def holes(lab, design):
    """In the order in which a student best fills them."""
    found = []
    for number, line in enumerate(read(HERE, "holes.txt").split("\n"), 1):
        where = "tools/lab/holes.txt:%d" % number
        word, _, rest = line.partition(" ")
        if word == "hole":
            hole = Hole(where, len(found) + 1, *rest.split())
            if hole.lab == lab and design in hole.designs:
                found.append(hole)
        elif word in ("from", "after", "until"):
            hole.bounds[word] = rest
        elif word == "stub":
            hole.stub.append(rest)
        elif line.startswith(" "):
            hole.task.append(line.strip())
        elif word not in ("", "#"):
            raise Refused(EXIT_DATA, "%s: expected hole, from, after, until or stub" % where)
    return found


def shipped(lab, design):
    """{path: text} of the files that have holes in this lab, with nothing cut."""
    return {hole.path: read(ROOT, hole.path) for hole in holes(lab, design)}


def with_holes(lab, design):
    files = shipped(lab, design)
    for hole in holes(lab, design):
        files[hole.path] = hole.cut(files[hole.path])
    return files


def mistake_of(exercise):
    return edits.Mistake(edits.path_of(ROOT, exercise.planted))


def with_mistake(lab, design, exercise):
    """All exercises of a lab have the same files, so that the list gives nothing away."""
    files = shipped(lab, design)
    for other in LABS[lab].exercises:
        files.update({edit.path: read(ROOT, edit.path) for edit in mistake_of(other).edits})
    for path, (_, text) in edits.planted(mistake_of(exercise), ROOT).items():
        files[path] = text
    return files
