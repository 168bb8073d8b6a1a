"""Whether mailraft has become slower: ratios to the bound and to Redis of the same run, beside those that
were kept in reference.json."""
import json
import os

from mailraft.bench import clusters, loads, turns

FILE = os.path.join(os.path.dirname(os.path.realpath(__file__)), "reference.json")
RATIOS = {"of_bound": "the baseline's", "of_redis": "Redis'"}
WORSE = 0.8  # of the ratio that was kept: a fifth less
MORE_ROUNDS = 3  # for what seems worse, before it is said: a busy moment looks like a slow server


def ratios(found):
    """{"load, server": {"of_bound": ..., "of_redis": ...}} of mailraft's designs."""
    return {"%s, %s" % (row["load"], row["server"]): {key: round(row[key], 3) for key in RATIOS
                                                      if row[key] is not None}
            for row in found if row["server"] in clusters.DESIGNS}


def worse(now, before):
    """[(which, key, the ratio now, the one that was kept)] of what is worse by a fifth."""
    return [(which, key, now[which][key], kept) for which, those in before.items() if which in now
            for key, kept in those.items() if now[which].get(key, 0) < WORSE * kept]


def measure(bench):
    run = turns.Turns(bench.options.build, bench.directory, bench.options.seconds)
    with open(FILE) as file:
        before = json.load(file)
    with bench.started(*loads.contenders(bench, ["sync", *clusters.DESIGNS])) as servers:
        run.fill(servers)
        rows = run.time_all(servers, turns.QUICK, bench.options.rounds, bench.note)
        seem = {which for which, *_ in worse(ratios(turns.summary(rows, {})), before)}
        again = [load for load in turns.QUICK if any(which.startswith(load.name + ", ") for which in seem)]
        if again and not bench.options.keep:
            bench.note("repeating a possible regression: " + "; ".join(sorted(seem)))
            run.time_all(servers, again, MORE_ROUNDS, bench.note, rows)
    found = turns.summary(rows, {})
    if bench.options.keep:
        with open(FILE, "w") as file:
            json.dump(ratios(found), file, indent=1)
            file.write("\n")
        return {"rows": found, "worse": []}
    slower = worse(ratios(found), before)
    bench.failed = bool(slower)
    return {"rows": found, "worse": slower}


def show(found):
    loads.show(found["rows"])
    for which, key, now, kept in found["worse"]:
        print("**WORSE**: %s: %.2f of %s commands per second; it was %.2f" % (which, now, RATIOS[key], kept))
    if not found["worse"]:
        print("No ratio is worse by a fifth than those of %s." % os.path.basename(FILE))
