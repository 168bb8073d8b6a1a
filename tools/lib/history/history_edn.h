/* history_edn.h - Jepsen's histories of registers, key-value operations, locks, queues and sets.
 *
 *   {:process 0, :type :invoke, :f :cas, :value [1 2]}
 *   {:process 0, :type :ok, :f :cas, :value [1 2]}
 *
 * An invocation is completed by its process's next map: :ok, :fail (did not happen) or :info
 * (unknown, as is a missing completion). The order of the file is the order in time, unless :time
 * falls (event_times.h). An :index must rise. Processes that are keywords, such as :nemesis, are
 * ignored.
 * A history of transactions that do not overlap may omit :process throughout.
 *
 * :f is :read or :get, :write or :put or :set, :cas, :append, :delete, or :txn with a value such as
 * [[:r k nil] [:w k 1] [:append k 2]]. nil is an absent key. The key is :key if there is one, and
 * then "" is also an absent key. Otherwise the history is of one register, unless its first value
 * has the form [key value] of Jepsen's independent keys. Outside a transaction, :append
 * concatenates strings; inside one, it adds an element to a list. A value that consists of steps
 * is a transaction whatever its :f.
 *
 * A lock is a register that :acquire changes from nil to "held", and :release back. It has no
 * owner. collection_edn.h describes queues and sets.
 *
 * The same history may be JSON: an array of objects, with strings for keywords and null for nil.
 * There, only the process "nemesis" is ignored.
 *
 * Thread: one at a time. */
#ifndef MAILRAFT_HISTORY_HISTORY_EDN_H
#define MAILRAFT_HISTORY_HISTORY_EDN_H

#include "tools/lib/history/history_json.h"

struct history_edn_options {
    const char *initial; /* the value of every key at the start; NULL: absent */
    bool one_register;   /* pairs are values, not [key value] */
    bool json;
};

enum history_syntax { HISTORY_OTHER, HISTORY_EDN, HISTORY_JSON_ARRAY };

/* What the file begins like. Consumes nothing. */
enum history_syntax history_edn_detect(FILE *file);

/* As history_json_read. A file without client operations is an ERROR_FORMAT. Sets `fall_line` to
 * the first line at which :time falls, or 0. */
WARN_UNUSED enum error_code history_edn_read(struct history *history, FILE *file, const char *name,
                                             const struct history_edn_options *options,
                                             const struct history_reader *limits, u32 *fall_line,
                                             struct error *error);

#endif
