/* commands.h - the commands that actors send, each with what the checks must know of it. */
#ifndef MAILRAFT_SIM_PORT_COMMANDS_H
#define MAILRAFT_SIM_PORT_COMMANDS_H

#include "tools/raftsim/port/workload.h"

/* The limits of a run's servers, beyond workload.large_bytes. */
enum { VALUE_BYTES_MAX = 320 * 1024, INPUT_BYTES_MAX = 400 * 1024 };

struct request *send_ok(struct actor *actor, const char *line);
struct request *send_get(struct actor *actor, u8 key);
struct request *send_set(struct actor *actor, u8 key, u32 size);
/* As GETSET or as a script. */
struct request *send_swap(struct actor *actor, u8 key, u32 size);
/* A script that sets the key, and fails with words like the server's own. Below
 * FEATURE_VERSIONS, a follower cannot tell the two apart. */
struct request *send_failing_script(struct actor *actor, u8 key);
/* Sets a new key, whose keyspace event names the request. */
struct request *send_event(struct actor *actor);
/* The actor must have selected the queue's database. */
struct request *send_push(struct actor *actor, u8 queue);
struct request *send_pop(struct actor *actor, u8 queue);
struct request *send_drop_stream(struct actor *actor, u8 queue);
struct request *send_publish(struct actor *actor, u8 topic, u32 size);
void send_subscribe(struct actor *actor, u8 topics);
/* READONLY or READWRITE. */
void send_read_mode(struct actor *actor, bool is_readonly);
void send_select(struct actor *actor, u8 database);

/* MULTI; returns it for send_exec, which makes a transaction of all requests since. The first of
 * those must carry its token. */
struct request *send_multi(struct actor *actor);
struct request *send_exec(struct request *multi);
/* A transaction that reads so many small registers, from `key` on. */
struct request *send_reading_transaction(struct actor *actor, u8 key, u32 count);

/* One small command of any kind, or a few that belong together. */
void send_mixed(struct actor *actor);

#endif
