/* key_reader.h - reads the keys of an endpoint with ordinary commands, in pages of keys and large
 * values in parts. All functions block and fail as endpoint_take does. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_KEY_READER_H
#define MAILRAFT_TOOLS_RAFTCTL_KEY_READER_H

#include "tools/raftctl/migrate/endpoint.h"

enum {
    CURSOR_SIZE = 48, /* of a scan, or a stream ID */
    KEY_PROBLEM_SIZE = 160
};

/* Longer TTLs are cut to these, which every server accepts: 146 million and 1,100 years. */
#define KEY_TTL_MS_MAX   ((u64)1 << 62)
#define FIELD_TTL_MS_MAX ((u64)1 << 45)

enum key_type { KEY_MISSING, KEY_STRING, KEY_LIST, KEY_HASH, KEY_SET, KEY_ZSET, KEY_STREAM };

struct key {
    struct kv_argument name; /* borrowed */
    enum key_type type;
    u64 size;                       /* bytes of a string, otherwise elements */
    u64 memory_bytes;               /* of a collection, by MEMORY USAGE; 0: unknown */
    i64 ttl_ms;                     /* at described_ns; -1: none */
    u64 described_ns;               /* 0: it is in a backup, where no time passes */
    u64 date_ms;                    /* an expiry date that replaces ttl_ms; 0: none */
    u64 elements;                   /* read so far */
    i64 field_ttl_ms;               /* of the element being visited, as ttl_ms */
    u64 field_date_ms;              /* likewise, as date_ms */
    u64 expiring_fields;            /* of the elements read so far */
    size_t first_field;             /* for the visitor */
    u64 digest;                     /* for the visitor */
    u64 group_digest;               /* likewise */
    char last_id[CURSOR_SIZE];      /* the highest that a stream has had; "": unknown */
    char deleted_id[CURSOR_SIZE];   /* the highest that XDEL has removed; "": unknown */
    u64 entries_added;              /* to a stream, ever; 0: unknown */
    bool has_groups;                /* a stream that has, or may have, consumer groups */
    u64 group_parts;                /* read so far */
    size_t first_part;              /* for the visitor */
    bool is_unreadable;             /* its problem may be that it changed while it was read */
    char problem[KEY_PROBLEM_SIZE]; /* why it cannot be copied; reading stops when this is set */
};

/* One step of a SCAN. */
struct key_page {
    struct key *keys;
    u32 count;
    char next[CURSOR_SIZE]; /* "0": this is the last page */
    struct answer *names;
};

/* A consumer group is read as GROUP_BEGIN, its consumers, its pending entries by ID, GROUP_END. */
struct group_part {
    enum { GROUP_BEGIN, GROUP_CONSUMER, GROUP_PENDING, GROUP_END } kind;
    struct kv_argument group;
    struct kv_argument consumer;
    struct kv_argument id; /* BEGIN: the last delivered one */
    i64 count;             /* BEGIN: entries read, or -1; PENDING: deliveries */
    i64 idle_ms;           /* PENDING */
};

/* An element is the arguments that add it: a string's or member's bytes; field and value; score and
 * member; or a stream entry's ID, fields and values. `end` follows a key's elements, even if there
 * are none, and may be NULL. A stream's groups precede its elements. */
struct key_visitor {
    enum error_code (*group_part)(void *context, struct key *key, const struct group_part *part,
                                  struct error *error);
    enum error_code (*element)(void *context, struct key *key, const struct kv_argument *words,
                               u32 count, struct error *error);
    enum error_code (*end)(void *context, struct key *key, struct error *error);
    void *context;
};

/* Fetches the names. The caller frees the page, also after an error. */
WARN_UNUSED enum error_code key_page_scan(struct endpoint *endpoint, const char *cursor,
                                          struct key_page *page, struct error *error);
/* The same for the names that match a glob pattern; NULL: all. */
WARN_UNUSED enum error_code key_page_scan_matching(struct endpoint *endpoint, const char *cursor,
                                                   const char *pattern, struct key_page *page,
                                                   struct error *error);
void key_page_free(struct key_page *page);

/* Fills in all but the names. */
WARN_UNUSED enum error_code keys_describe(struct endpoint *endpoint, struct key *keys, u32 count,
                                          struct error *error);

/* The same for keys that are presumably strings of the sizes of `originals`. It asks only for their
 * TTLs. keys_read gives a key of another type a problem. */
WARN_UNUSED enum error_code keys_presume_strings(struct endpoint *endpoint, struct key *keys,
                                                 const struct key *originals, u32 count,
                                                 struct error *error);

/* Sets `*all` if one command shows that all these keys exist. Otherwise they may or may not. */
WARN_UNUSED enum error_code keys_all_exist(struct endpoint *endpoint, const struct key *keys,
                                           u32 count, bool *all, struct error *error);

/* Reads the described keys that exist and have no problem. Unless `one_by_one`, the first parts of
 * several keys are requested together. */
WARN_UNUSED enum error_code keys_read(struct endpoint *endpoint, struct key *keys, u32 count,
                                      bool one_by_one, const struct key_visitor *visitor,
                                      struct error *error);

/* What is left of its TTL now, at least 0; -1: it has none. */
i64 key_ttl_ms(const struct key *key);
/* The same for the element that is being visited. */
i64 key_field_ttl_ms(const struct key *key);
/* The time since the key was described. */
u64 key_age_ms(const struct key *key);

void key_set_problem(struct key *key, const char *format, ...) PRINTF_LIKE(2, 3);

#endif
