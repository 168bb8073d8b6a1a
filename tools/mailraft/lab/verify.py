"""`raftlab check`: tests the course itself against the present sources."""
import os
import tempfile

from mailraft.lab import linked, skeleton
from mailraft.lab.course import DESIGNS, EXIT_DATA, LABS, ROOT, Refused, read, write


def first_failure(lab, design, files):
    """The first test that these files fail, and why; None if they get full marks."""
    with tempfile.TemporaryDirectory() as directory:
        for path, text in files.items():
            write(os.path.join(directory, path), text)
        grader = linked.Grader(directory, {"design": design, "files": list(files)}, 5)
        grader.build(LABS[lab].tests)
        for test in LABS[lab].tests:
            failure = grader.run(test)
            if failure:
                return "%s (%s)" % (test.name, failure.rule)
    return None


def variants(lab, design):
    """(name, files, whether they deserve full marks)"""
    yield "shipped", skeleton.shipped(lab, design), True
    yield "skeleton", skeleton.with_holes(lab, design), False
    for hole in skeleton.holes(lab, design):
        if design == hole.designs[0]:  # once is enough for code that the designs share
            yield "hole %d, %s" % (hole.number, hole.function), {hole.path: hole.cut(read(ROOT, hole.path))}, False
    for exercise in LABS[lab].exercises:
        if design in exercise.designs:
            yield exercise.planted, skeleton.with_mistake(lab, design, exercise), False


def check(options):
    wrong = 0
    for lab in LABS:
        for test in LABS[lab].tests:
            if not os.path.exists(os.path.join(ROOT, test.path)):
                raise Refused(EXIT_DATA, "tools/mailraft/lab/course.py: lab %d needs %s, which is gone" % (lab, test.path))
        for design in DESIGNS:
            for name, files, correct in variants(lab, design):
                if lab in options.grade:
                    failure = first_failure(lab, design, files)
                    expected = correct == (failure is None)
                    wrong += not expected
                    print("%-5s lab %d, %s, %s: %s" % ("ok" if expected else "WRONG", lab, design, name,
                                                       "fails " + failure if failure else "full marks"))
    print("labs: %d wrong grades" % wrong if wrong else "labs: all holes and mistakes fit the sources")
    return int(wrong > 0)
