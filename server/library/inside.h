/* inside.h - one server with all that belongs to it, as the files of this room share it.
 *
 * Nobody outside of this room includes it: mailraft.h is the way in. */
#ifndef MAILRAFT_LIBRARY_INSIDE_H
#define MAILRAFT_LIBRARY_INSIDE_H

#include <sys/types.h>

#include "server/include/mailraft.h"
#include "server/library/hand_over.h"
#include "server/library/leader_notice.h"
#include "server/library/listeners.h"
#include "server/library/login_watch.h"
#include "server/library/name_watch.h"
#include "server/library/names.h"
#include "server/library/relay.h"
#include "server/library/requests.h"
#include "server/library/watcher.h"
#include "server/server.h"
#include "server/settings/settings.h"
#include "server/status/health.h"

enum phase {
    PHASE_STOPPED,
    PHASE_STARTING,
    PHASE_RUNNING,
    PHASE_STOPPING,
    PHASE_GIVEN_UP /* a thread of it waits for the disk, and was left to itself: it never runs again
                    */
};

enum { OPTION_TEXTS = 6 };

struct mailraft {
    /* As given, but the texts are copies. */
    struct mailraft_options options;
    char *texts[OPTION_TEXTS];
    char *data; /* one of them; NULL: all is in memory */
    struct settings settings;
    const struct member *self; /* in the settings */
    struct member bind;        /* the two addresses that it listens on */
    struct report report;
    struct hand_over hand_over;
    struct requests requests;
    struct listeners listeners;
    struct leader_notice leader_notice;
    _Atomic pid_t process; /* in which it runs; 0: it is stopped */

    struct mutex lock; /* a leaf */
    struct condition changed;
    enum phase phase; /* Guarded by lock, as all up to `end`. */
    u32 posting;      /* so many threads use `server` to post mail, and nothing else */
    bool ended;       /* the server's thread has come to its end */
    bool removed;     /* from its cluster: it serves what is under way, until it is stopped */
    bool reopening;   /* PHASE_STARTING of its own accord: to the program it is still running */
    bool announcing;  /* the announcer is to keep trying */
    bool end_wanted;  /* whoever starts it is to leave off */
    struct error end; /* why the server ended */

    /* From here on: of the time between start and stop. */
    struct trace_file trace;
    struct vfs *vfs;
    struct limits limits;
    struct publications publications;
    struct kv_history *history;   /* NULL: none is kept */
    struct kv_users_board *users; /* NULL: the machine is the program's own */
    struct kv_quota_view quota;
    struct kv_view store;
    struct message_ring *replayed_messages; /* until the client port takes them */
    struct server *server;
    struct relay relay;
    struct tls *tls; /* NULL: there are no certificates */
    struct peers *peers;
    struct clients *clients; /* NULL: the program's own machine, without admin-port */
    struct thread thread;    /* the server's */
    struct thread announcer;
    struct watcher watcher;
    struct name_watch name_watch;
    struct login_watch *login_watch; /* NULL: the state machine has no users */
    _Atomic u32 members;             /* of the cluster */
};

/* Returns the result that stands for `code`, and sets it with the sentence in `from`. `error` may
 * be NULL. */
enum mailraft_result error_give(struct mailraft_error *error, enum error_code code,
                                const struct error *from);
/* Sets another. */
enum mailraft_result error_say(struct mailraft_error *error, enum mailraft_result result,
                               const char *format, ...) PRINTF_LIKE(3, 4);

/* Puts a text in place of what the answer holds. `answer` may be NULL. */
void answer_say(struct mailraft_answer *answer, const char *format, ...) PRINTF_LIKE(2, 3);

/* What the server knows of itself: its own thread is asked, or, where that says nothing, the last
 * that it has said is taken, which STATUS_STALL shows. The server is held. Blocks for a moment. */
void server_look(struct mailraft *server, struct server_status *status);

/* What that means, for struct clients_options. Thread: any. Never blocks. */
void server_judge(void *context, const struct server_status *status, struct health *health);
bool server_is_connected(void *context, server_id peer);
bool server_is_unreachable(void *context, server_id peer);

/* Posts a command, consuming `body`, and waits for its result. Blocks. */
enum mailraft_result server_request(struct mailraft *server, enum command_class class,
                                    struct span body, struct mailraft_answer *answer,
                                    struct mailraft_error *error);

/* Orders a membership change, and waits until it is committed. Blocks. */
enum mailraft_result server_change_members(struct mailraft *server,
                                           const struct membership_order *order,
                                           struct mailraft_error *error);

/* Whether the server runs, and may be posted to until server_release. */
bool server_hold(struct mailraft *server);
void server_release(struct mailraft *server);

#endif
