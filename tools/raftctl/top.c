/* top.c - `raftctl top`: how the cluster is, on a page of the terminal that is always new.
 *
 * Each second all servers are asked what raftctl status asks, and what their commands have cost;
 * the difference to the last answers is what happens now. What happens in between (elections, slow
 * disks) comes from another process of our own, which is `raftctl watch`: so a server that does not
 * answer holds up no line of it. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <termios.h>
#include <time.h>
#include <unistd.h>

#include "common/clock.h"
#include "tools/lib/explain/judge.h"
#include "tools/raftctl/status.h"
#include "tools/raftctl/subcommand.h"
#include "tools/raftctl/watch.h"

enum { EVENTS_SHOWN = 8, EVENT_SIZE = 160, COMMANDS_MAX = 128, NAME_SIZE = 40, ROWS_SHOWN = 5 };

#define AGAIN_NS NS_PER_S

/* What a command has cost at a server since it began; of all commands together in the first. */
struct cost {
    char name[NAME_SIZE];
    u64 calls;
    u64 us;
};

struct costs {
    u64 read_ns; /* when; 0: it did not answer */
    u32 count;
    struct cost of[COMMANDS_MAX];
};

struct top {
    struct raftctl *raftctl;
    struct termios before; /* the terminal, as we found it */
    pid_t watcher;
    int events_fd;
    char events[EVENTS_SHOWN][EVENT_SIZE]; /* a ring */
    u32 event_count;
    char part[EVENT_SIZE]; /* of a line that has not come whole */
    size_t part_size;
    struct costs now[SERVERS_MAX]; /* beside raftctl->targets */
    struct costs before_that[SERVERS_MAX];
};

static volatile sig_atomic_t ended;

static void note_signal(int number)
{
    (void)number;
    ended = 1;
}

/* ---- the terminal ---- */

static enum error_code open_terminal(struct top *top, struct error *error)
{
    if (isatty(STDIN_FILENO) != 1 || isatty(STDOUT_FILENO) != 1 ||
        tcgetattr(STDIN_FILENO, &top->before) != 0)
        return error_set(error, ERROR_USAGE, "top needs a terminal; raftctl status does not");
    const struct sigaction action = {.sa_handler = note_signal};
    (void)sigaction(SIGINT, &action, NULL);
    (void)sigaction(SIGTERM, &action, NULL);
    (void)sigaction(SIGHUP, &action, NULL);
    struct termios raw = top->before;
    raw.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &raw);
    printf("\033[?1049h\033[?25l\033[?7l"); /* a page of its own, no cursor, no broken lines */
    return ERROR_NONE;
}

static void close_terminal(const struct top *top)
{
    printf("\033[?7h\033[?25h\033[?1049l");
    (void)fflush(stdout);
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &top->before);
}

/* ---- what happens ---- */

static enum error_code start_watcher(struct top *top, struct error *error)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0)
        return error_set_errno(error, ERROR_SYSTEM, errno, "pipe");
    (void)fflush(stdout);
    pid_t parent = getpid();
    top->watcher = fork();
    if (top->watcher == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (getppid() != parent || dup2(ends[1], STDOUT_FILENO) < 0)
            _exit(1);
        _exit(error_exit_code(watch_run(top->raftctl, error)));
    }
    (void)close(ends[1]);
    top->events_fd = ends[0];
    if (top->watcher < 0)
        return error_set_errno(error, ERROR_SYSTEM, errno, "fork");
    return ERROR_NONE;
}

static void stop_watcher(struct top *top)
{
    if (top->watcher > 0) {
        (void)kill(top->watcher, SIGKILL);
        (void)waitpid(top->watcher, NULL, 0);
    }
    if (top->events_fd >= 0)
        (void)close(top->events_fd);
}

static void take_events(struct top *top)
{
    char bytes[4096];
    ssize_t got = read(top->events_fd, bytes, sizeof(bytes));
    if (got <= 0) {
        (void)close(top->events_fd);
        top->events_fd = -1;
    }
    for (ssize_t i = 0; i < got; i++) {
        if (bytes[i] != '\n') {
            if (top->part_size < EVENT_SIZE - 1)
                top->part[top->part_size++] = bytes[i];
            continue;
        }
        top->part[top->part_size] = '\0';
        memcpy(top->events[top->event_count++ % EVENTS_SHOWN], top->part, top->part_size + 1);
        top->part_size = 0;
    }
}

static void print_events(const struct top *top)
{
    u32 first = top->event_count > EVENTS_SHOWN ? top->event_count - EVENTS_SHOWN : 0;
    printf("\n");
    for (u32 i = first; i < top->event_count; i++)
        printf("%s\n", top->events[i % EVENTS_SHOWN]);
}

/* ---- what commands cost ---- */

/* Lines of INFO commandstats: the command's name, "calls=7,usec=91" and more. */
static void read_costs(const char *text, struct costs *costs)
{
    static const char key[] = "cmdstat_";
    costs->count = 1;
    costs->of[0] = (struct cost){.name = "all"};
    for (const char *at = text; (at = strstr(at, key)) != NULL && costs->count < COMMANDS_MAX;) {
        struct cost *cost = &costs->of[costs->count];
        *cost = (struct cost){0};
        at += sizeof(key) - 1;
        if (sscanf(at, "%39[^:]:calls=%" SCNu64 ",usec=%" SCNu64, cost->name, &cost->calls,
                   &cost->us) != 3)
            continue;
        costs->of[0].calls += cost->calls;
        costs->of[0].us += cost->us;
        costs->count++;
    }
}

static void ask_costs(struct top *top)
{
    static const char *const words[] = {"INFO", "commandstats"};
    const struct raftctl *raftctl = top->raftctl;
    for (u32 i = 0; i < raftctl->target_count; i++) {
        struct answer *reply;
        struct error error;
        top->before_that[i] = top->now[i];
        top->now[i].read_ns = 0;
        if (!target_is_valid(&raftctl->targets[i]) ||
            ask_one(&raftctl->targets[i], raftctl->timeout_ns, 2, words, &reply, &error) !=
                ERROR_NONE)
            continue;
        read_costs(reply->text, &top->now[i]);
        top->now[i].read_ns = clock_monotonic_ns();
        answer_free(reply);
    }
}

/* What one command has cost since the last look. Returns false when it was not called. */
static bool cost_since(const struct costs *now, const struct costs *before, u32 which,
                       struct cost *since)
{
    *since = now->of[which];
    for (u32 i = 0; i < before->count; i++) {
        const struct cost *then = &before->of[i];
        if (strcmp(then->name, since->name) != 0 || then->calls > since->calls ||
            then->us > since->us)
            continue;
        since->calls -= then->calls;
        since->us -= then->us;
        return since->calls > 0;
    }
    return false;
}

static int by_calls(const void *one, const void *other)
{
    u64 a = ((const struct cost *)one)->calls;
    u64 b = ((const struct cost *)other)->calls;
    return (a < b) - (a > b);
}

/* One server's line: commands a second, how long they took, and the same of the most frequent. */
static void print_costs(const struct target *target, const struct costs *now,
                        const struct costs *before)
{
    struct cost busy[COMMANDS_MAX];
    u32 count = 0;
    if (now->read_ns == 0 || before->read_ns == 0)
        return;
    double seconds = (double)(now->read_ns - before->read_ns) / 1e9;
    for (u32 i = 0; i < now->count; i++)
        count += cost_since(now, before, i, &busy[count]);
    qsort(busy, count, sizeof(busy[0]), by_calls);
    printf("%3u  ", target_known_id(target));
    for (u32 i = 0; i < count && i < ROWS_SHOWN; i++)
        printf("%s %.0f/s %.2fms   ", busy[i].name, (double)busy[i].calls / seconds,
               (double)busy[i].us / 1e3 / (double)busy[i].calls);
    printf("\n");
}

/* ---- the page ---- */

static void show(struct top *top)
{
    struct raftctl *raftctl = top->raftctl;
    struct tm local;
    char clock[16];
    time_t now = (time_t)(clock_wall_ns() / NS_PER_S);
    ask_members(raftctl);
    struct verdict verdict = judge(raftctl);
    ask_costs(top);
    (void)strftime(clock, sizeof(clock), "%H:%M:%S", localtime_r(&now, &local));
    printf("\033[H\033[Jmailraft  %s  q quits\n\n", clock);
    status_print(raftctl, &verdict);
    printf("\n id  commands per second and latency\n");
    for (u32 i = 0; i < raftctl->target_count; i++)
        print_costs(&raftctl->targets[i], &top->now[i], &top->before_that[i]);
    print_events(top);
    (void)fflush(stdout);
}

/* Until it is time for the next page. Returns false when there is to be none. */
static bool wait_for_time(struct top *top, u64 until_ns)
{
    u64 now_ns;
    while ((now_ns = clock_monotonic_ns()) < until_ns && ended == 0) {
        struct pollfd polled[2] = {{.fd = STDIN_FILENO, .events = POLLIN},
                                   {.fd = top->events_fd, .events = POLLIN}};
        char key = 'q';
        if (poll(polled, 2, (int)((until_ns - now_ns) / NS_PER_MS) + 1) <= 0)
            continue;
        if (polled[0].revents != 0 && (read(STDIN_FILENO, &key, 1) <= 0 || key == 'q'))
            return false;
        if (polled[1].revents != 0) {
            take_events(top);
            return ended == 0; /* it is shown at once */
        }
    }
    return ended == 0;
}

static enum error_code top_run(struct raftctl *raftctl, struct error *error)
{
    static char page[256 * 1024]; /* so that it appears at once */
    struct top *top = calloc(1, sizeof(*top));
    if (top == NULL)
        return error_set(error, ERROR_SYSTEM, "out of memory");
    top->raftctl = raftctl;
    top->events_fd = -1;
    (void)setvbuf(stdout, page, _IOFBF, sizeof(page));
    enum error_code code = open_terminal(top, error);
    if (code != ERROR_NONE)
        goto free_top;
    code = start_watcher(top, error);
    while (code == ERROR_NONE) {
        u64 next_ns = clock_monotonic_ns() + AGAIN_NS;
        show(top);
        if (!wait_for_time(top, next_ns))
            break;
    }
    stop_watcher(top);
    close_terminal(top);
free_top:
    free(top);
    return code;
}

const struct subcommand top_command = {
    .name = "top",
    .summary = "live cluster dashboard in the terminal",
    .run = top_run,
    .argp = {
        .parser = parse_no_arguments,
        .doc = "Show a live dashboard of servers, command latencies and events. Press q to quit.\v"
               "Exit status: 0 success; 64 usage error or no terminal; 78 invalid configuration.",
        .children = connection_options}};
