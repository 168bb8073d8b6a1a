/* live.h - the running cluster, as raftctl deploy apply sees it from the workstation.
 *
 * During a change, a server may still have its old address, and the cluster its old password. This
 * module finds both, and puts them in the environment, where the raftctl commands that apply runs
 * find them. Every function blocks. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_LIVE_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_LIVE_H

#include "tools/lib/explain/info.h"
#include "tools/raftctl/deploy/directory.h"

struct live {
    const struct deployment *deployment;
    struct tool_tls tls;
    struct credentials login;
    /* By position in cluster.conf: the client address in the host's own file, or "". */
    char installed_addresses[SERVERS_MAX][ADDRESS_SIZE];
    struct raftctl view;         /* only its targets are used, in the same order */
    const struct target *leader; /* as of live_refresh; NULL: none */
};

/* `live` is all zeros. Errors: those of reading the certificates. */
WARN_UNUSED enum error_code live_init(struct live *live, const struct deployment *deployment,
                                      struct error *error);
void live_deinit(struct live *live);

/* Logs in with this password from now on. */
void live_use_password(struct live *live, const char *password);

/* Asks every server for its state. */
void live_refresh(struct live *live);

/* Whether a server rejected the password in the last refresh, and none accepted it. */
bool live_rejects_password(const struct live *live);

/* Whether the leader lists the server as a voter. */
bool live_is_voter(const struct live *live, server_id id);

/* The member's peer address in the leader's log, or "". */
void live_peer_address(const struct live *live, server_id id, char address[ADDRESS_SIZE]);

/* Waits until that server has this peer address for itself in its log. Errors: ERROR_BUSY. */
WARN_UNUSED enum error_code live_await_address(struct live *live, u32 position, const char *address,
                                               struct error *error);

/* Waits for a leader. Errors: ERROR_UNAVAILABLE. */
WARN_UNUSED enum error_code live_await_leader(struct live *live, struct error *error);

/* Waits until that server follows the leader at its configured address, and has its vote if it is a
 * voter. Errors: ERROR_BUSY. */
WARN_UNUSED enum error_code live_await_server(struct live *live, u32 position, struct error *error);

/* Sends a command, which ends with NULL, to the leader. Errors: ERROR_UNAVAILABLE. */
WARN_UNUSED enum error_code live_ask_leader(struct live *live, const char *const *words,
                                            struct error *error);

/* Gives the user default the deployment's password: as well as its others, or `alone`. */
WARN_UNUSED enum error_code live_set_password(struct live *live, bool alone, struct error *error);
/* How many passwords the user default has; 0: unknown. */
u32 live_password_count(const struct live *live);

/* Waits until a connection to `address`, such as a balancer, reaches that server, or any for
 * SERVER_NONE. Then writes, reads and deletes keys with random names. Errors: ERROR_UNAVAILABLE.
 */
WARN_UNUSED enum error_code live_probe(const struct live *live, const char *address, server_id id,
                                       u64 wait_s, struct error *error);

#endif
