/* kv_command_table.h - the store's commands. One row defines a command for the client port, ACLs,
 * COMMAND, transactions, quotas and apply. To add one, append a row, write its handler in a
 * file of commands/, and list it under its level in test/unit/kv/check_kv_levels.c.
 *
 * Columns:
 *   NAME      KV_NAME is the opcode. It is the row's position and is stored in logs: only append.
 *   name      lower case
 *   min, max  number of arguments after the name; max -1: unlimited
 *   keys      enum kv_key_step
 *   acl       READ, WRITE or ADMIN; all but READ go through the log
 *   flags     enum kv_flag
 *   cost      enum kv_cost
 *   level     the feature level that the cluster must have reached. A new command, even a read,
 *             takes a level that no release knows: EXEC can carry a read into the log.
 *   handler   declared by kv_execute.h
 *   group, syntax, summary  for COMMAND DOCS */
#ifndef MAILRAFT_KV_COMMAND_TABLE_H
#define MAILRAFT_KV_COMMAND_TABLE_H

/* Which arguments are keys. */
enum kv_key_step {
    KV_STEP_NONE = 0,
    KV_STEP_FIRST = 1,
    KV_STEP_PAIRS = 2, /* the first of each pair */
    KV_STEP_EACH = -1,
    KV_STEP_TWO = -2,     /* the first two */
    KV_STEP_COUNTED = -3, /* the second argument is the number of keys that follow it */
    KV_STEP_NUMKEYS = -4, /* the first one is */
    KV_STEP_STORE = -5,   /* the first argument, and the keys that the second one counts */
    KV_STEP_BUT_LAST = -6,
    KV_STEP_STREAMS = -7, /* the first half of the arguments after STREAMS */
    KV_STEP_SECOND = -8,  /* the one after the subcommand */
    KV_STEP_BUT_FIRST = -9
};

enum kv_flag {
    KV_GROWS = 1,       /* can enlarge the state: refused while a quota is exceeded */
    KV_NO_MULTI = 2,    /* not allowed in a transaction */
    KV_SESSIONS = 4,    /* uses a client session, so its encoding may name the user */
    KV_ALL_KEYS = 8,    /* needs access to every key */
    KV_RENAMES = 16,    /* as KV_GROWS, if the second key is longer than the first */
    KV_CLOCK = 32,      /* needs the origin server's wall clock */
    KV_SCRIPTING = 64,  /* compiles or runs a script */
    KV_PUBLISHES = 128, /* the first argument is a channel */
    KV_BLOCKS = 256,    /* the client port may make the client wait; the handler never does */
    /* For ACLs. Without one of these, a write needs read and write access to all its keys. */
    KV_BLIND = 512,   /* write access suffices */
    KV_STORES = 1024, /* writes the first key and reads the others */
    KV_MOVES = 2048   /* write access suffices for the second key */
};

/* What a command returns or copies beyond its arguments. A transaction has a budget for the sum.
 * Collection commands are SMALL here, and account for themselves (kv_execute_collections.h). */
enum kv_cost {
    KV_COST_SMALL,
    KV_COST_VALUE,  /* the first key's value */
    KV_COST_VALUES, /* every key's value */
    KV_COST_RANGE,  /* part of the first key's value */
    KV_COST_PADDED, /* the first key's value, padded to an offset */
    KV_COST_SET,    /* the first key's value if there is a GET option */
    KV_COST_NAME,   /* one key name */
    KV_COST_SCAN,   /* COUNT key names */
    KV_COST_KEYS,   /* all key names */
    KV_COST_CHUNK   /* KV_STATE_BYTES_MAX of names and values */
};

/* clang-format off */
#define KV_COMMANDS(X) \
    X(GET, "get", 1, 1, FIRST, READ, 0, VALUE, 0, kv_execute_get, \
      "string", "key", "Returns the value of a key.") \
    X(SET, "set", 2, -1, FIRST, WRITE, KV_GROWS | KV_BLIND, SET, 0, kv_execute_set, \
      "string", \
      "key value [NX|XX|IFEQ value|IFNE value|IFDEQ digest|IFDNE digest] [GET] [EX seconds|PX " \
      "milliseconds|EXAT unix-time-seconds|PXAT unix-time-milliseconds|KEEPTTL|SESSION id]", \
      "Sets the value of a key. With SESSION, the key is deleted when that session ends.") \
    X(MGET, "mget", 1, -1, EACH, READ, 0, VALUES, 0, kv_execute_mget, \
      "string", "key [key ...]", "Returns the values of several keys.") \
    X(MSET, "mset", 2, -1, PAIRS, WRITE, KV_GROWS | KV_BLIND, SMALL, 0, kv_execute_mset, \
      "string", "key value [key value ...]", "Sets several keys atomically.") \
    X(DEL, "del", 1, -1, EACH, WRITE, KV_BLIND, SMALL, 0, kv_execute_del, \
      "generic", "key [key ...]", "Deletes keys and returns how many existed.") \
    X(EXISTS, "exists", 1, -1, EACH, READ, 0, SMALL, 0, kv_execute_exists, \
      "generic", "key [key ...]", "Returns how many of the keys exist.") \
    X(INCR, "incr", 1, 1, FIRST, WRITE, KV_GROWS, SMALL, 0, kv_execute_incr, \
      "string", "key", "Increments an integer by one.") \
    X(INCRBY, "incrby", 2, 2, FIRST, WRITE, KV_GROWS, SMALL, 0, kv_execute_incrby, \
      "string", "key increment", "Increments an integer by the given amount.") \
    X(DECR, "decr", 1, 1, FIRST, WRITE, KV_GROWS, SMALL, 0, kv_execute_decr, \
      "string", "key", "Decrements an integer by one.") \
    X(DECRBY, "decrby", 2, 2, FIRST, WRITE, KV_GROWS, SMALL, 0, kv_execute_decrby, \
      "string", "key decrement", "Decrements an integer by the given amount.") \
    X(APPEND, "append", 2, 2, FIRST, WRITE, KV_GROWS | KV_BLIND, SMALL, 0, kv_execute_append, \
      "string", "key value", "Appends to a value and returns its new length.") \
    X(STRLEN, "strlen", 1, 1, FIRST, READ, 0, SMALL, 0, kv_execute_strlen, \
      "string", "key", "Returns the length of a value.") \
    X(GETDEL, "getdel", 1, 1, FIRST, WRITE, 0, VALUE, 0, kv_execute_getdel, \
      "string", "key", "Deletes a key and returns its value.") \
    X(CAS, "cas", 3, 3, FIRST, WRITE, KV_GROWS, SMALL, 0, kv_execute_cas, \
      "string", "key expected new", \
      "Sets a key if it holds the expected value; returns 1 if it did, otherwise 0.") \
    X(DBSIZE, "dbsize", 0, 0, NONE, READ, 0, SMALL, 0, kv_execute_dbsize, \
      "server", "", "Returns the number of keys in the selected database.") \
    X(SCAN, "scan", 1, -1, NONE, READ, 0, SCAN, 0, kv_execute_scan, \
      "generic", "cursor [MATCH pattern] [COUNT count] [TYPE type]", \
      "Iterates over keys; returns the next cursor and a batch of keys.") \
    X(FLUSHALL, "flushall", 0, -1, NONE, WRITE, KV_ALL_KEYS | KV_BLIND, SMALL, 0, \
      kv_execute_flushall, \
      "server", "[ASYNC|SYNC]", "Deletes all keys of all databases.") \
    X(GETSET, "getset", 2, 2, FIRST, WRITE, KV_GROWS, VALUE, 4, kv_execute_getset, \
      "string", "key value", "Sets a key and returns its previous value.") \
    X(GETRANGE, "getrange", 3, 3, FIRST, READ, 0, RANGE, 0, kv_execute_getrange, \
      "string", "key start end", "Returns a substring of a value.") \
    X(SUBSTR, "substr", 3, 3, FIRST, READ, 0, RANGE, 0, kv_execute_getrange, \
      "string", "key start end", "Returns a substring of a value; an alias of GETRANGE.") \
    X(SETRANGE, "setrange", 3, 3, FIRST, WRITE, KV_GROWS | KV_BLIND, PADDED, 4, \
      kv_execute_setrange, \
      "string", "key offset value", "Overwrites part of a value and returns its new length.") \
    X(MSETNX, "msetnx", 2, -1, PAIRS, WRITE, KV_GROWS | KV_BLIND, SMALL, 4, kv_execute_msetnx, \
      "string", "key value [key value ...]", \
      "Sets several keys atomically if none of them exists.") \
    X(INCRBYFLOAT, "incrbyfloat", 2, 2, FIRST, WRITE, KV_GROWS, VALUE, 4, kv_execute_incrbyfloat, \
      "string", "key increment", "Increments a floating-point number by the given amount.") \
    X(COPY, "copy", 2, -1, TWO, WRITE, KV_GROWS, VALUE, 4, kv_execute_copy, \
      "generic", "source destination [DB destination-db] [REPLACE]", \
      "Copies a value to another key.") \
    X(RENAME, "rename", 2, 2, TWO, WRITE, KV_RENAMES | KV_MOVES, VALUE, 4, kv_execute_rename, \
      "generic", "key newkey", "Renames a key, overwriting the destination.") \
    X(RENAMENX, "renamenx", 2, 2, TWO, WRITE, KV_RENAMES | KV_MOVES, VALUE, 4, \
      kv_execute_renamenx, \
      "generic", "key newkey", "Renames a key if the destination does not exist.") \
    X(UNLINK, "unlink", 1, -1, EACH, WRITE, KV_BLIND, SMALL, 4, kv_execute_del, \
      "generic", "key [key ...]", "Deletes keys; an alias of DEL.") \
    X(TOUCH, "touch", 1, -1, EACH, READ, 0, SMALL, 0, kv_execute_exists, \
      "generic", "key [key ...]", "Returns how many of the keys exist; an alias of EXISTS.") \
    X(TYPE, "type", 1, 1, FIRST, READ, 0, SMALL, 0, kv_execute_type, \
      "generic", "key", "Returns the type of a key, or none.") \
    X(KEYS, "keys", 1, 1, NONE, READ, 0, KEYS, 0, kv_execute_keys, \
      "generic", "pattern", \
      "Returns all keys that match a pattern.") \
    X(RANDOMKEY, "randomkey", 0, 0, NONE, READ, KV_ALL_KEYS, NAME, 0, kv_execute_randomkey, \
      "generic", "", "Returns a random key.") \
    X(EXPIRE, "expire", 2, -1, FIRST, WRITE, KV_BLIND, SMALL, 4, kv_execute_expire, \
      "generic", "key seconds [NX|XX|GT|LT]", "Sets a key's time to live in seconds.") \
    X(PEXPIRE, "pexpire", 2, -1, FIRST, WRITE, KV_BLIND, SMALL, 4, kv_execute_pexpire, \
      "generic", "key milliseconds [NX|XX|GT|LT]", "Sets a key's time to live in milliseconds.") \
    X(EXPIREAT, "expireat", 2, -1, FIRST, WRITE, KV_CLOCK | KV_BLIND, SMALL, 4, \
      kv_execute_expireat, \
      "generic", "key unix-time-seconds [NX|XX|GT|LT]", \
      "Sets a key's expiry time as a Unix time in seconds.") \
    X(PEXPIREAT, "pexpireat", 2, -1, FIRST, WRITE, KV_CLOCK | KV_BLIND, SMALL, 4, \
      kv_execute_pexpireat, \
      "generic", "key unix-time-milliseconds [NX|XX|GT|LT]", \
      "Sets a key's expiry time as a Unix time in milliseconds.") \
    X(PERSIST, "persist", 1, 1, FIRST, WRITE, KV_BLIND, SMALL, 4, kv_execute_persist, \
      "generic", "key", "Removes a key's expiry; returns 1 if it had one.") \
    X(TTL, "ttl", 1, 1, FIRST, READ, KV_CLOCK, SMALL, 0, kv_execute_ttl, \
      "generic", "key", \
      "Returns the time to live in seconds; -1 if the key has no expiry, -2 if it does not " \
      "exist.") \
    X(PTTL, "pttl", 1, 1, FIRST, READ, KV_CLOCK, SMALL, 0, kv_execute_pttl, \
      "generic", "key", \
      "Returns the time to live in milliseconds; -1 if the key has no expiry, -2 if it does not" \
      " exist.") \
    X(EXPIRETIME, "expiretime", 1, 1, FIRST, READ, KV_CLOCK, SMALL, 0, kv_execute_ttl, \
      "generic", "key", "Returns a key's expiry time as a Unix time in seconds.") \
    X(PEXPIRETIME, "pexpiretime", 1, 1, FIRST, READ, KV_CLOCK, SMALL, 0, kv_execute_pttl, \
      "generic", "key", "Returns a key's expiry time as a Unix time in milliseconds.") \
    X(SETEX, "setex", 3, 3, FIRST, WRITE, KV_GROWS | KV_BLIND, SMALL, 4, kv_execute_setex, \
      "string", "key seconds value", "Sets a key with a time to live in seconds.") \
    X(PSETEX, "psetex", 3, 3, FIRST, WRITE, KV_GROWS | KV_BLIND, SMALL, 4, kv_execute_psetex, \
      "string", "key milliseconds value", "Sets a key with a time to live in milliseconds.") \
    X(SETNX, "setnx", 2, 2, FIRST, WRITE, KV_GROWS | KV_BLIND, SMALL, 4, kv_execute_setnx, \
      "string", "key value", \
      "Sets a key if it does not exist; returns 1 if it was set, otherwise 0.") \
    X(GETEX, "getex", 1, -1, FIRST, WRITE, 0, VALUE, 4, kv_execute_getex, \
      "string", \
      "key [EX seconds|PX milliseconds|EXAT unix-time-seconds|PXAT " \
      "unix-time-milliseconds|PERSIST]", \
      "Returns the value of a key and optionally changes its expiry.") \
    X(RAFT_GET, "raft.get", 1, 1, FIRST, READ, 0, VALUE, 0, kv_execute_raft_get, \
      "string", "key", \
      "Returns a key's value and revision, the log index at which the value was written.") \
    X(RAFT_CAS, "raft.cas", 3, 3, FIRST, WRITE, KV_GROWS, SMALL, 4, kv_execute_raft_cas, \
      "string", "key revision value", \
      "Sets a key if it has this revision (0: absent); returns the new revision, a fencing " \
      "token, or null.") \
    X(WATCH, "watch", 1, -1, EACH, READ, KV_NO_MULTI, SMALL, 4, kv_execute_watch, \
      "transactions", "key [key ...]", \
      "Makes the next EXEC abort if any of the keys is modified.") \
    X(RAFT_SESSION, "raft.session", 1, 4, NONE, WRITE, KV_NO_MULTI | KV_SESSIONS, SMALL, 4, \
      kv_execute_session, \
      "server", \
      "OPEN|KEEPALIVE|CLOSE|LIST [session] [TTL milliseconds|ACKED serial|AFTER session]", \
      "Opens, renews, closes or lists client sessions.") \
    X(RAFT_DO, "raft.do", 3, -1, NONE, WRITE, KV_NO_MULTI | KV_SESSIONS, SMALL, 4, kv_execute_do, \
      "generic", "session serial command [argument ...]", \
      "Executes a write at most once; a retry returns the original reply.") \
    X(STATE, "raft.scan", 2, 2, NONE, READ, 0, CHUNK, 0, kv_execute_state, \
      "generic", "cursor prefix", \
      "Iterates over the keys with a prefix, with their values and revisions.") \
    X(RAFT_BIND, "raft.bind", 2, 2, FIRST, WRITE, KV_SESSIONS | KV_BLIND, SMALL, 4, \
      kv_execute_bind, \
      "generic", "key session", \
      "Binds an existing key to a session, so that it is deleted when the session ends.") \
    X(RAFT_USER, "raft.user", 2, -1, NONE, ADMIN, KV_NO_MULTI, SMALL, 5, kv_execute_user, \
      "server", "SET|SEED|DELETE name [word ...]", \
      "Internal form of ACL SETUSER and ACL DELUSER; use those instead.") \
    X(RAFT_MAXMEMORY, "raft.maxmemory", 1, 1, NONE, ADMIN, KV_NO_MULTI, SMALL, 7, \
      kv_execute_maxmemory, \
      "server", "bytes|AUTO", "Internal form of CONFIG SET maxmemory; use that instead.") \
    X(FLUSHDB, "flushdb", 0, -1, NONE, WRITE, KV_ALL_KEYS | KV_BLIND, SMALL, 7, \
      kv_execute_flushdb, \
      "server", "[ASYNC|SYNC]", "Deletes all keys of the selected database.") \
    X(MOVE, "move", 2, 2, FIRST, WRITE, 0, VALUE, 7, kv_execute_move, \
      "generic", "key db", "Moves a key to another database, unless it exists there.") \
    X(RAFT_TIME, "raft.time", 0, 0, NONE, READ, KV_CLOCK, SMALL, 7, kv_execute_time, \
      "server", "", "Internal form of TIME in transactions and scripts; use that instead.") \
    X(RAFT_PUBLISH, "raft.publish", 2, 3, NONE, WRITE, KV_PUBLISHES, SMALL, 7, \
      kv_execute_publish, "pubsub", "channel message [receivers]", \
      "Internal form of PUBLISH in transactions and scripts; use that instead.") \
    X(RAFT_SPUBLISH, "raft.spublish", 2, 3, NONE, WRITE, KV_PUBLISHES, SMALL, 7, \
      kv_execute_publish, "pubsub", "channel message [receivers]", \
      "Internal form of SPUBLISH in transactions and scripts; use that instead.") \
    X(EVAL, "eval", 2, -1, COUNTED, WRITE, KV_SCRIPTING, SMALL, 7, kv_execute_eval, \
      "scripting", "script numkeys [key ...] [arg ...]", "Runs a Lua script atomically.") \
    X(EVALSHA, "evalsha", 2, -1, COUNTED, WRITE, KV_SCRIPTING, SMALL, 7, kv_execute_evalsha, \
      "scripting", "sha1 numkeys [key ...] [arg ...]", "Runs a cached Lua script atomically.") \
    X(EVAL_RO, "eval_ro", 2, -1, COUNTED, READ, KV_SCRIPTING, SMALL, 7, kv_execute_eval, \
      "scripting", "script numkeys [key ...] [arg ...]", \
      "Runs a read-only Lua script, without logging or caching it.") \
    X(EVALSHA_RO, "evalsha_ro", 2, -1, COUNTED, READ, KV_SCRIPTING, SMALL, 7, kv_execute_evalsha, \
      "scripting", "sha1 numkeys [key ...] [arg ...]", "Runs a cached read-only Lua script.") \
    X(SCRIPT, "script", 1, -1, NONE, WRITE, KV_SCRIPTING, SMALL, 7, kv_execute_script, \
      "scripting", "LOAD|EXISTS|FLUSH [argument ...]", "Manages the replicated script cache.") \
    X(RAFT_USAGE, "raft.usage", 1, 1, FIRST, READ, 0, SMALL, 7, kv_execute_usage, \
      "server", "key", "Internal form of MEMORY USAGE; use that instead.") \
    X(LPUSH, "lpush", 2, -1, FIRST, WRITE, KV_GROWS | KV_BLIND, SMALL, 7, kv_execute_push, \
      "list", "key element [element ...]", "Prepends elements to a list and returns its length.") \
    X(RPUSH, "rpush", 2, -1, FIRST, WRITE, KV_GROWS | KV_BLIND, SMALL, 7, kv_execute_push, \
      "list", "key element [element ...]", "Appends elements to a list and returns its length.") \
    X(LPUSHX, "lpushx", 2, -1, FIRST, WRITE, KV_GROWS | KV_BLIND, SMALL, 7, kv_execute_push, \
      "list", "key element [element ...]", "Prepends elements to a list if it exists.") \
    X(RPUSHX, "rpushx", 2, -1, FIRST, WRITE, KV_GROWS | KV_BLIND, SMALL, 7, kv_execute_push, \
      "list", "key element [element ...]", "Appends elements to a list if it exists.") \
    X(LPOP, "lpop", 1, -1, FIRST, WRITE, 0, SMALL, 7, kv_execute_pop, \
      "list", "key [count]", "Removes and returns the first elements of a list.") \
    X(RPOP, "rpop", 1, -1, FIRST, WRITE, 0, SMALL, 7, kv_execute_pop, \
      "list", "key [count]", "Removes and returns the last elements of a list.") \
    X(LLEN, "llen", 1, 1, FIRST, READ, 0, SMALL, 7, kv_execute_llen, \
      "list", "key", "Returns the length of a list.") \
    X(LINDEX, "lindex", 2, 2, FIRST, READ, 0, SMALL, 7, kv_execute_lindex, \
      "list", "key index", "Returns the element at an index.") \
    X(LRANGE, "lrange", 3, 3, FIRST, READ, 0, SMALL, 7, kv_execute_lrange, \
      "list", "key start stop", "Returns a range of elements.") \
    X(LPOS, "lpos", 2, -1, FIRST, READ, 0, SMALL, 7, kv_execute_lpos, \
      "list", "key element [RANK rank] [COUNT num-matches] [MAXLEN len]", \
      "Returns the indexes of matching elements.") \
    X(LSET, "lset", 3, 3, FIRST, WRITE, KV_GROWS | KV_BLIND, SMALL, 7, kv_execute_lset, \
      "list", "key index element", "Replaces the element at an index.") \
    X(LINSERT, "linsert", 4, 4, FIRST, WRITE, KV_GROWS | KV_BLIND, SMALL, 7, kv_execute_linsert, \
      "list", "key BEFORE|AFTER pivot element", "Inserts an element next to another.") \
    X(LREM, "lrem", 3, 3, FIRST, WRITE, KV_BLIND, SMALL, 7, kv_execute_lrem, \
      "list", "key count element", "Removes matching elements and returns their number.") \
    X(LTRIM, "ltrim", 3, 3, FIRST, WRITE, KV_BLIND, SMALL, 7, kv_execute_ltrim, \
      "list", "key start stop", "Removes all elements outside a range.") \
    X(LMOVE, "lmove", 4, 4, TWO, WRITE, KV_GROWS | KV_MOVES, SMALL, 7, kv_execute_lmove, \
      "list", "source destination LEFT|RIGHT LEFT|RIGHT", \
      "Moves an element from one list to another and returns it.") \
    X(RPOPLPUSH, "rpoplpush", 2, 2, TWO, WRITE, KV_GROWS | KV_MOVES, SMALL, 7, kv_execute_lmove, \
      "list", "source destination", \
      "Moves the last element of a list to the front of another and returns it.") \
    X(LMPOP, "lmpop", 3, -1, NUMKEYS, WRITE, 0, SMALL, 7, kv_execute_lmpop, \
      "list", "numkeys key [key ...] LEFT|RIGHT [COUNT count]", \
      "Pops elements from the first list that exists.") \
    X(BLPOP, "blpop", 2, -1, BUT_LAST, WRITE, KV_BLOCKS, SMALL, 7, kv_execute_blocking_pop, \
      "list", "key [key ...] timeout", \
      "Pops the first element of the first list that exists, or waits for one.") \
    X(BRPOP, "brpop", 2, -1, BUT_LAST, WRITE, KV_BLOCKS, SMALL, 7, kv_execute_blocking_pop, \
      "list", "key [key ...] timeout", \
      "Pops the last element of the first list that exists, or waits for one.") \
    X(BLMOVE, "blmove", 5, 5, TWO, WRITE, KV_GROWS | KV_MOVES | KV_BLOCKS, SMALL, 7, \
      kv_execute_lmove, "list", "source destination LEFT|RIGHT LEFT|RIGHT timeout", \
      "As LMOVE, but waits for an element.") \
    X(BRPOPLPUSH, "brpoplpush", 3, 3, TWO, WRITE, KV_GROWS | KV_MOVES | KV_BLOCKS, SMALL, 7, \
      kv_execute_lmove, "list", "source destination timeout", \
      "As RPOPLPUSH, but waits for an element.") \
    X(BLMPOP, "blmpop", 4, -1, COUNTED, WRITE, KV_BLOCKS, SMALL, 7, kv_execute_lmpop, \
      "list", "timeout numkeys key [key ...] LEFT|RIGHT [COUNT count]", \
      "As LMPOP, but waits for an element.") \
    X(HSET, "hset", 3, -1, FIRST, WRITE, KV_GROWS | KV_BLIND, SMALL, 7, kv_execute_hset, \
      "hash", "key field value [field value ...]", \
      "Sets fields of a hash and returns how many are new.") \
    X(HMSET, "hmset", 3, -1, FIRST, WRITE, KV_GROWS | KV_BLIND, SMALL, 7, kv_execute_hset, \
      "hash", "key field value [field value ...]", "Sets fields of a hash.") \
    X(HSETNX, "hsetnx", 3, 3, FIRST, WRITE, KV_GROWS | KV_BLIND, SMALL, 7, kv_execute_hsetnx, \
      "hash", "key field value", "Sets a field if it does not exist.") \
    X(HGET, "hget", 2, 2, FIRST, READ, 0, SMALL, 7, kv_execute_hget, \
      "hash", "key field", "Returns the value of a field.") \
    X(HMGET, "hmget", 2, -1, FIRST, READ, 0, SMALL, 7, kv_execute_hget, \
      "hash", "key field [field ...]", "Returns the values of several fields.") \
    X(HDEL, "hdel", 2, -1, FIRST, WRITE, KV_BLIND, SMALL, 7, kv_execute_hdel, \
      "hash", "key field [field ...]", "Deletes fields and returns how many existed.") \
    X(HLEN, "hlen", 1, 1, FIRST, READ, 0, SMALL, 7, kv_execute_hlen, \
      "hash", "key", "Returns the number of fields.") \
    X(HSTRLEN, "hstrlen", 2, 2, FIRST, READ, 0, SMALL, 7, kv_execute_hstrlen, \
      "hash", "key field", "Returns the length of a field's value.") \
    X(HEXISTS, "hexists", 2, 2, FIRST, READ, 0, SMALL, 7, kv_execute_hexists, \
      "hash", "key field", "Returns whether a field exists.") \
    X(HKEYS, "hkeys", 1, 1, FIRST, READ, 0, SMALL, 7, kv_execute_hkeys, \
      "hash", "key", "Returns all fields of a hash.") \
    X(HVALS, "hvals", 1, 1, FIRST, READ, 0, SMALL, 7, kv_execute_hvals, \
      "hash", "key", "Returns all values of a hash.") \
    X(HGETALL, "hgetall", 1, 1, FIRST, READ, 0, SMALL, 7, kv_execute_hgetall, \
      "hash", "key", "Returns all fields and values of a hash.") \
    X(HINCRBY, "hincrby", 3, 3, FIRST, WRITE, KV_GROWS, SMALL, 7, kv_execute_hincrby, \
      "hash", "key field increment", "Increments the integer in a field.") \
    X(HINCRBYFLOAT, "hincrbyfloat", 3, 3, FIRST, WRITE, KV_GROWS, SMALL, 7, \
      kv_execute_hincrbyfloat, "hash", "key field increment", \
      "Increments the floating-point number in a field.") \
    X(HRANDFIELD, "hrandfield", 1, -1, FIRST, READ, 0, SMALL, 7, kv_execute_hrandfield, \
      "hash", "key [count [WITHVALUES]]", "Returns random fields.") \
    X(HSCAN, "hscan", 2, -1, FIRST, READ, 0, SMALL, 7, kv_execute_hscan, \
      "hash", "key cursor [MATCH pattern] [COUNT count] [NOVALUES]", \
      "Iterates over fields and values.") \
    X(SADD, "sadd", 2, -1, FIRST, WRITE, KV_GROWS | KV_BLIND, SMALL, 7, kv_execute_sadd, \
      "set", "key member [member ...]", "Adds members to a set and returns how many are new.") \
    X(SREM, "srem", 2, -1, FIRST, WRITE, KV_BLIND, SMALL, 7, kv_execute_srem, \
      "set", "key member [member ...]", "Removes members and returns how many existed.") \
    X(SCARD, "scard", 1, 1, FIRST, READ, 0, SMALL, 7, kv_execute_scard, \
      "set", "key", "Returns the number of members.") \
    X(SISMEMBER, "sismember", 2, 2, FIRST, READ, 0, SMALL, 7, kv_execute_sismember, \
      "set", "key member", "Returns whether a set has a member.") \
    X(SMISMEMBER, "smismember", 2, -1, FIRST, READ, 0, SMALL, 7, kv_execute_sismember, \
      "set", "key member [member ...]", "Returns whether a set has each of several members.") \
    X(SMEMBERS, "smembers", 1, 1, FIRST, READ, 0, SMALL, 7, kv_execute_smembers, \
      "set", "key", "Returns all members of a set.") \
    X(SMOVE, "smove", 3, 3, TWO, WRITE, KV_GROWS | KV_MOVES, SMALL, 7, kv_execute_smove, \
      "set", "source destination member", "Moves a member from one set to another.") \
    X(SPOP, "spop", 1, -1, FIRST, WRITE, 0, SMALL, 7, kv_execute_spop, \
      "set", "key [count]", "Removes and returns random members.") \
    X(SRANDMEMBER, "srandmember", 1, -1, FIRST, READ, 0, SMALL, 7, kv_execute_srandmember, \
      "set", "key [count]", "Returns random members.") \
    X(SSCAN, "sscan", 2, -1, FIRST, READ, 0, SMALL, 7, kv_execute_sscan, \
      "set", "key cursor [MATCH pattern] [COUNT count]", "Iterates over members.") \
    X(SINTER, "sinter", 1, -1, EACH, READ, 0, SMALL, 7, kv_execute_sinter, \
      "set", "key [key ...]", "Returns the intersection of sets.") \
    X(SINTERSTORE, "sinterstore", 2, -1, EACH, WRITE, KV_GROWS | KV_STORES, SMALL, 7, \
      kv_execute_sinter, "set", "destination key [key ...]", \
      "Stores the intersection of sets and returns its size.") \
    X(SUNION, "sunion", 1, -1, EACH, READ, 0, SMALL, 7, kv_execute_sunion, \
      "set", "key [key ...]", "Returns the union of sets.") \
    X(SUNIONSTORE, "sunionstore", 2, -1, EACH, WRITE, KV_GROWS | KV_STORES, SMALL, 7, \
      kv_execute_sunion, "set", "destination key [key ...]", \
      "Stores the union of sets and returns its size.") \
    X(SDIFF, "sdiff", 1, -1, EACH, READ, 0, SMALL, 7, kv_execute_sdiff, \
      "set", "key [key ...]", "Returns the difference of sets.") \
    X(SDIFFSTORE, "sdiffstore", 2, -1, EACH, WRITE, KV_GROWS | KV_STORES, SMALL, 7, \
      kv_execute_sdiff, "set", "destination key [key ...]", \
      "Stores the difference of sets and returns its size.") \
    X(SINTERCARD, "sintercard", 2, -1, NUMKEYS, READ, 0, SMALL, 7, kv_execute_sintercard, \
      "set", "numkeys key [key ...] [LIMIT limit]", \
      "Returns the size of the intersection of sets.") \
    X(ZADD, "zadd", 3, -1, FIRST, WRITE, KV_GROWS, SMALL, 7, kv_execute_zadd, \
      "sorted-set", "key [NX|XX] [GT|LT] [CH] [INCR] score member [score member ...]", \
      "Adds members to a sorted set, or updates their scores.") \
    X(ZINCRBY, "zincrby", 3, 3, FIRST, WRITE, KV_GROWS, SMALL, 7, kv_execute_zincrby, \
      "sorted-set", "key increment member", "Increments the score of a member.") \
    X(ZREM, "zrem", 2, -1, FIRST, WRITE, KV_BLIND, SMALL, 7, kv_execute_zrem, \
      "sorted-set", "key member [member ...]", "Removes members and returns how many existed.") \
    X(ZCARD, "zcard", 1, 1, FIRST, READ, 0, SMALL, 7, kv_execute_zcard, \
      "sorted-set", "key", "Returns the number of members of a sorted set.") \
    X(ZSCORE, "zscore", 2, 2, FIRST, READ, 0, SMALL, 7, kv_execute_zscore, \
      "sorted-set", "key member", "Returns the score of a member.") \
    X(ZMSCORE, "zmscore", 2, -1, FIRST, READ, 0, SMALL, 7, kv_execute_zmscore, \
      "sorted-set", "key member [member ...]", "Returns the scores of several members.") \
    X(ZRANK, "zrank", 2, -1, FIRST, READ, 0, SMALL, 7, kv_execute_zrank, \
      "sorted-set", "key member [WITHSCORE]", "Returns a member's rank by ascending score.") \
    X(ZREVRANK, "zrevrank", 2, -1, FIRST, READ, 0, SMALL, 7, kv_execute_zrevrank, \
      "sorted-set", "key member [WITHSCORE]", "Returns a member's rank by descending score.") \
    X(ZRANDMEMBER, "zrandmember", 1, -1, FIRST, READ, 0, SMALL, 7, kv_execute_zrandmember, \
      "sorted-set", "key [count [WITHSCORES]]", "Returns random members of a sorted set.") \
    X(ZSCAN, "zscan", 2, -1, FIRST, READ, 0, SMALL, 7, kv_execute_zscan, \
      "sorted-set", "key cursor [MATCH pattern] [COUNT count]", \
      "Iterates over members and their scores.") \
    X(ZPOPMIN, "zpopmin", 1, -1, FIRST, WRITE, 0, SMALL, 7, kv_execute_zpopmin, \
      "sorted-set", "key [count]", "Removes and returns the members with the lowest scores.") \
    X(ZPOPMAX, "zpopmax", 1, -1, FIRST, WRITE, 0, SMALL, 7, kv_execute_zpopmax, \
      "sorted-set", "key [count]", "Removes and returns the members with the highest scores.") \
    X(ZMPOP, "zmpop", 3, -1, NUMKEYS, WRITE, 0, SMALL, 7, kv_execute_zmpop, \
      "sorted-set", "numkeys key [key ...] MIN|MAX [COUNT count]", \
      "Pops members from the first sorted set that exists.") \
    X(BZPOPMIN, "bzpopmin", 2, -1, BUT_LAST, WRITE, KV_BLOCKS, SMALL, 7, kv_execute_bzpopmin, \
      "sorted-set", "key [key ...] timeout", \
      "Pops the lowest member of the first sorted set that exists, or waits for one.") \
    X(BZPOPMAX, "bzpopmax", 2, -1, BUT_LAST, WRITE, KV_BLOCKS, SMALL, 7, kv_execute_bzpopmax, \
      "sorted-set", "key [key ...] timeout", \
      "Pops the highest member of the first sorted set that exists, or waits for one.") \
    X(BZMPOP, "bzmpop", 4, -1, COUNTED, WRITE, KV_BLOCKS, SMALL, 7, kv_execute_bzmpop, \
      "sorted-set", "timeout numkeys key [key ...] MIN|MAX [COUNT count]", \
      "As ZMPOP, but waits for a member.") \
    X(ZRANGE, "zrange", 3, -1, FIRST, READ, 0, SMALL, 7, kv_execute_zrange, \
      "sorted-set", "key start stop [BYSCORE|BYLEX] [REV] [LIMIT offset count] [WITHSCORES]", \
      "Returns members by rank, by score or in lexicographical order.") \
    X(ZRANGESTORE, "zrangestore", 4, -1, TWO, WRITE, KV_GROWS | KV_STORES, SMALL, 7, \
      kv_execute_zrangestore, "sorted-set", \
      "destination source start stop [BYSCORE|BYLEX] [REV] [LIMIT offset count]", \
      "Stores a range of a sorted set in another key.") \
    X(ZREVRANGE, "zrevrange", 3, -1, FIRST, READ, 0, SMALL, 7, kv_execute_zrevrange, \
      "sorted-set", "key start stop [WITHSCORES]", \
      "Returns a range of ranks, highest score first.") \
    X(ZRANGEBYSCORE, "zrangebyscore", 3, -1, FIRST, READ, 0, SMALL, 7, kv_execute_zrangebyscore, \
      "sorted-set", "key min max [WITHSCORES] [LIMIT offset count]", \
      "Returns the members in a range of scores.") \
    X(ZREVRANGEBYSCORE, "zrevrangebyscore", 3, -1, FIRST, READ, 0, SMALL, 7, \
      kv_execute_zrevrangebyscore, "sorted-set", "key max min [WITHSCORES] [LIMIT offset count]", \
      "Returns the members in a range of scores, highest first.") \
    X(ZRANGEBYLEX, "zrangebylex", 3, -1, FIRST, READ, 0, SMALL, 7, kv_execute_zrangebylex, \
      "sorted-set", "key min max [LIMIT offset count]", \
      "Returns a lexicographical range of members with equal scores.") \
    X(ZREVRANGEBYLEX, "zrevrangebylex", 3, -1, FIRST, READ, 0, SMALL, 7, \
      kv_execute_zrevrangebylex, "sorted-set", "key max min [LIMIT offset count]", \
      "Returns a lexicographical range of members with equal scores, in reverse.") \
    X(ZCOUNT, "zcount", 3, 3, FIRST, READ, 0, SMALL, 7, kv_execute_zcount, \
      "sorted-set", "key min max", "Counts the members in a range of scores.") \
    X(ZLEXCOUNT, "zlexcount", 3, 3, FIRST, READ, 0, SMALL, 7, kv_execute_zlexcount, \
      "sorted-set", "key min max", "Counts the members in a lexicographical range.") \
    X(ZREMRANGEBYRANK, "zremrangebyrank", 3, 3, FIRST, WRITE, KV_BLIND, SMALL, 7, \
      kv_execute_zremrangebyrank, "sorted-set", "key start stop", \
      "Removes the members in a range of ranks.") \
    X(ZREMRANGEBYSCORE, "zremrangebyscore", 3, 3, FIRST, WRITE, KV_BLIND, SMALL, 7, \
      kv_execute_zremrangebyscore, "sorted-set", "key min max", \
      "Removes the members in a range of scores.") \
    X(ZREMRANGEBYLEX, "zremrangebylex", 3, 3, FIRST, WRITE, KV_BLIND, SMALL, 7, \
      kv_execute_zremrangebylex, "sorted-set", "key min max", \
      "Removes the members in a lexicographical range.") \
    X(ZUNION, "zunion", 2, -1, NUMKEYS, READ, 0, SMALL, 7, kv_execute_zunion, \
      "sorted-set", "numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE SUM|MIN|MAX] " \
      "[WITHSCORES]", "Returns the union of sorted sets.") \
    X(ZUNIONSTORE, "zunionstore", 3, -1, STORE, WRITE, KV_GROWS | KV_STORES, SMALL, 7, \
      kv_execute_zunionstore, "sorted-set", \
      "destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE SUM|MIN|MAX]", \
      "Stores the union of sorted sets.") \
    X(ZINTER, "zinter", 2, -1, NUMKEYS, READ, 0, SMALL, 7, kv_execute_zinter, \
      "sorted-set", "numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE SUM|MIN|MAX] " \
      "[WITHSCORES]", "Returns the intersection of sorted sets.") \
    X(ZINTERSTORE, "zinterstore", 3, -1, STORE, WRITE, KV_GROWS | KV_STORES, SMALL, 7, \
      kv_execute_zinterstore, "sorted-set", \
      "destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE SUM|MIN|MAX]", \
      "Stores the intersection of sorted sets.") \
    X(ZINTERCARD, "zintercard", 2, -1, NUMKEYS, READ, 0, SMALL, 7, kv_execute_zintercard, \
      "sorted-set", "numkeys key [key ...] [LIMIT limit]", \
      "Counts the members in the intersection of sorted sets.") \
    X(ZDIFF, "zdiff", 2, -1, NUMKEYS, READ, 0, SMALL, 7, kv_execute_zdiff, \
      "sorted-set", "numkeys key [key ...] [WITHSCORES]", \
      "Returns the members that only the first sorted set has.") \
    X(ZDIFFSTORE, "zdiffstore", 3, -1, STORE, WRITE, KV_GROWS | KV_STORES, SMALL, 7, \
      kv_execute_zdiffstore, "sorted-set", "destination numkeys key [key ...]", \
      "Stores the members that only the first sorted set has.") \
    X(XADD, "xadd", 4, -1, FIRST, WRITE, KV_GROWS | KV_BLIND | KV_CLOCK, SMALL, 7, \
      kv_execute_xadd, "stream", \
      "key [NOMKSTREAM] [MAXLEN|MINID [=|~] threshold [LIMIT count]] *|id field value " \
      "[field value ...]", "Appends an entry to a stream and returns its ID.") \
    X(XTRIM, "xtrim", 3, -1, FIRST, WRITE, KV_BLIND, SMALL, 7, kv_execute_xtrim, \
      "stream", "key MAXLEN|MINID [=|~] threshold [LIMIT count]", \
      "Removes the oldest entries and returns their number.") \
    X(XDEL, "xdel", 2, -1, FIRST, WRITE, KV_BLIND, SMALL, 7, kv_execute_xdel, \
      "stream", "key id [id ...]", "Removes entries and returns how many existed.") \
    X(XLEN, "xlen", 1, 1, FIRST, READ, 0, SMALL, 7, kv_execute_xlen, \
      "stream", "key", "Returns the number of entries of a stream.") \
    X(XRANGE, "xrange", 3, -1, FIRST, READ, 0, SMALL, 7, kv_execute_xrange, \
      "stream", "key start end [COUNT count]", "Returns the entries in a range of IDs.") \
    X(XREVRANGE, "xrevrange", 3, -1, FIRST, READ, 0, SMALL, 7, kv_execute_xrevrange, \
      "stream", "key end start [COUNT count]", \
      "Returns the entries in a range of IDs, newest first.") \
    X(XREAD, "xread", 3, -1, STREAMS, READ, KV_BLOCKS, SMALL, 7, kv_execute_xread, \
      "stream", "[COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id [id ...]", \
      "Returns the entries after the given IDs; with BLOCK, waits for one.") \
    X(XGROUP, "xgroup", 1, -1, SECOND, WRITE, KV_BLIND, SMALL, 9, kv_execute_xgroup, \
      "stream", "CREATE|SETID|DESTROY|CREATECONSUMER|DELCONSUMER key group [id|$|consumer] " \
      "[MKSTREAM] [ENTRIESREAD count]", "Manages consumer groups and their consumers.") \
    X(XREADGROUP, "xreadgroup", 6, -1, STREAMS, WRITE, KV_BLOCKS, SMALL, 9, kv_execute_xreadgroup, \
      "stream", "GROUP group consumer [COUNT count] [BLOCK milliseconds] [NOACK] " \
      "STREAMS key [key ...] >|id [>|id ...]", \
      "Delivers a group's new entries to a consumer, or repeats the consumer's pending ones.") \
    X(XACK, "xack", 3, -1, FIRST, WRITE, KV_BLIND, SMALL, 9, kv_execute_xack, \
      "stream", "key group id [id ...]", \
      "Acknowledges entries and returns how many were pending.") \
    X(XPENDING, "xpending", 2, -1, FIRST, READ, 0, SMALL, 9, kv_execute_xpending, \
      "stream", "key group [[IDLE milliseconds] start end count [consumer]]", \
      "Summarises or lists a group's pending entries.") \
    X(XCLAIM, "xclaim", 5, -1, FIRST, WRITE, KV_CLOCK, SMALL, 9, kv_execute_xclaim, \
      "stream", "key group consumer min-idle-time id [id ...] [IDLE milliseconds] " \
      "[TIME unix-time-milliseconds] [RETRYCOUNT count] [FORCE] [JUSTID] [LASTID id]", \
      "Gives pending entries that are idle to another consumer.") \
    X(XAUTOCLAIM, "xautoclaim", 5, -1, FIRST, WRITE, 0, SMALL, 9, kv_execute_xautoclaim, \
      "stream", "key group consumer min-idle-time start [COUNT count] [JUSTID]", \
      "Scans a group's pending entries, and claims those that are idle.") \
    X(XINFO, "xinfo", 1, -1, SECOND, READ, KV_CLOCK, SMALL, 9, kv_execute_xinfo, \
      "stream", "STREAM|GROUPS|CONSUMERS key [group] [FULL [COUNT count]]", \
      "Describes a stream, its groups, or the consumers of a group.") \
    X(XSETID, "xsetid", 2, -1, FIRST, WRITE, KV_GROWS | KV_BLIND, SMALL, 9, kv_execute_xsetid, \
      "stream", "key id [ENTRIESADDED count] [MAXDELETEDID id]", \
      "Sets a stream's last ID and its counters.") \
    X(RAFT_XREADY, "raft.xready", 6, -1, STREAMS, READ, 0, SMALL, 9, kv_execute_xready, \
      "stream", "GROUP group consumer STREAMS key [key ...] >|id [>|id ...]", \
      "Returns how many streams XREADGROUP would return, without delivering anything.") \
    X(SETBIT, "setbit", 3, 3, FIRST, WRITE, KV_GROWS, SMALL, 9, kv_execute_setbit, \
      "bitmap", "key offset value", "Sets or clears one bit and returns its previous value.") \
    X(GETBIT, "getbit", 2, 2, FIRST, READ, 0, SMALL, 9, kv_execute_getbit, \
      "bitmap", "key offset", "Returns one bit of a string.") \
    X(BITCOUNT, "bitcount", 1, -1, FIRST, READ, 0, SMALL, 9, kv_execute_bitcount, \
      "bitmap", "key [start end [BYTE|BIT]]", "Counts the bits that are set.") \
    X(BITPOS, "bitpos", 2, -1, FIRST, READ, 0, SMALL, 9, kv_execute_bitpos, \
      "bitmap", "key bit [start [end [BYTE|BIT]]]", \
      "Returns the position of the first set or clear bit.") \
    X(BITOP, "bitop", 3, -1, BUT_FIRST, WRITE, KV_GROWS | KV_STORES, SMALL, 9, kv_execute_bitop, \
      "bitmap", "AND|OR|XOR|NOT destination key [key ...]", \
      "Stores a bitwise operation on strings and returns its length.") \
    X(BITFIELD, "bitfield", 1, -1, FIRST, WRITE, KV_GROWS, SMALL, 9, kv_execute_bitfield, \
      "bitmap", "key [GET type offset|SET type offset value|INCRBY type offset increment|" \
      "OVERFLOW WRAP|SAT|FAIL ...]", "Reads and changes integers of any width in a string.") \
    X(BITFIELD_RO, "bitfield_ro", 1, -1, FIRST, READ, 0, SMALL, 9, kv_execute_bitfield, \
      "bitmap", "key [GET type offset ...]", "Reads integers of any width in a string.") \
    X(PFADD, "pfadd", 1, -1, FIRST, WRITE, KV_GROWS | KV_BLIND, SMALL, 9, kv_execute_pfadd, \
      "hyperloglog", "key [element ...]", \
      "Adds elements to a HyperLogLog; returns 1 if it changed, otherwise 0.") \
    X(PFCOUNT, "pfcount", 1, -1, EACH, READ, 0, SMALL, 9, kv_execute_pfcount, \
      "hyperloglog", "key [key ...]", \
      "Estimates the number of distinct elements in the union of HyperLogLogs.") \
    X(PFMERGE, "pfmerge", 1, -1, EACH, WRITE, KV_GROWS | KV_STORES, SMALL, 9, kv_execute_pfmerge, \
      "hyperloglog", "destination [key ...]", "Merges HyperLogLogs into the destination.") \
    X(DELIFEQ, "delifeq", 2, 2, FIRST, WRITE, 0, SMALL, 9, kv_execute_delifeq, \
      "string", "key value", "Deletes a key if it has this value; returns 1 if it did.") \
    X(DELEX, "delex", 1, -1, FIRST, WRITE, KV_BLIND, SMALL, 9, kv_execute_delex, \
      "string", "key [IFEQ value|IFNE value|IFDEQ digest|IFDNE digest]", \
      "Deletes a key if its value meets a condition; returns 1 if it did.") \
    X(DIGEST, "digest", 1, 1, FIRST, READ, 0, SMALL, 9, kv_execute_digest, \
      "string", "key", "Returns the hash of a string that IFDEQ and IFDNE compare.") \
    X(OBJECT, "object", 1, -1, SECOND, READ, 0, SMALL, 9, kv_execute_object, \
      "generic", "ENCODING key", "Returns the encoding that Redis would use for a value.")
/* clang-format on */

#endif
