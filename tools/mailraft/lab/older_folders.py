"""Compiles the C labs that release 0.3.0 created, although headers have moved and functions have changed since."""
import re
from pathlib import Path

FORMER_FOLDERS = {"server/rules/*": "server/rules", "server/kv/*": "server/kv", "server/status": "server/mail"}

# In 0.3.0, a newer term restarted the election timer. These adapters pass the deadline on, as the tests now require.
# Their variables are fallbacks for the local variables of the same names.
PASS_DEADLINE = """
static struct role role;
static u64 lab_deadline_ns;
static void lab_note(const struct role *role) { lab_deadline_ns = role->deadline_ns ? *role->deadline_ns : 0; }
static u64 lab_take(u64 *ns) { u64 taken = *ns; *ns = 0; return taken; }
static struct next_state lab_pass(struct next_state to) { to.deadline_ns = lab_take(&lab_deadline_ns); return to; }
#define adopt_term(...) (lab_note(_Generic(role, struct role: &role, default: role)), adopt_term(__VA_ARGS__))
#define to_follower(why) lab_pass(to_follower(why))
"""
ADAPTERS = {
    "server/dispatch/handler.c": PASS_DEADLINE,
    "server/per_state/candidate.c": PASS_DEADLINE,
    "server/per_state/follower.c": PASS_DEADLINE + """
static u64 lab_kept_ns;
#define follower_run(server) follower_run(server, u64 lab_kept_ns)
#define elections_follower_timer_ns(server, now) elections_follower_timer_ns(server, lab_take(&lab_kept_ns), now)
""",
    "server/dispatch/transitions.c": """
static struct next_state next;
#define elections_follower_timer_ns(server, now) elections_follower_timer_ns(server, next.deadline_ns, now)
""",
    "server/step/transitions.c": """
static struct next_state next;
#define election_follower_deadline_ns(raft, rng, now) election_first_deadline_ns(raft, rng, next.deadline_ns, now)
""",
    "server/rules/timeout.c": """
u64 election_first_deadline_ns(const struct raft *raft, struct rng *rng, u64 kept_ns, u64 now_ns)
{
    u64 drawn_ns = election_follower_deadline_ns(raft, rng, now_ns);
    return kept_ns == 0 || (raft->leader_gone_ns != 0 && drawn_ns < kept_ns) ? drawn_ns : kept_ns;
}
""",
}
INCLUDE = re.compile(r'^#include "(server/.*)"', re.MULTILINE)


def compiler_options(root: Path, folder: Path, files: list[str], scratch: Path) -> dict[str, list[str]]:
    """Returns the options for each file, and writes the headers that they name under `scratch`.

    A folder needs none unless it includes a header by its former path."""
    moved = {f"{former}/{header.name}": header.relative_to(root)
             for pattern, former in FORMER_FOLDERS.items() for header in root.glob(f"{pattern}/*.h")}
    includes = {path: INCLUDE.findall((folder / path).read_text(errors="replace"))
                for path in files if (folder / path).is_file()}
    headers = {name: f'#include "{moved[name]}"\n'
               for names in includes.values() for name in names if name in moved and not (root / name).exists()}
    options = {path: [f"-I{scratch}"] if headers else [] for path in files}
    for path in includes.keys() & ADAPTERS.keys() if headers else ():
        # The file's own headers come first, so that the macros do not change their declarations.
        headers[path + ".h"] = "".join(f'#include "{name}"\n' for name in includes[path]) + ADAPTERS[path]
        options[path] += ["-include", f"{scratch / path}.h"]
    for name, text in headers.items():
        (scratch / name).parent.mkdir(parents=True, exist_ok=True)
        (scratch / name).write_text(text)
    return options
