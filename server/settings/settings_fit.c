/* settings_fit.c - values that must fit together; see settings.h. */
#include <string.h>

#include "server/settings/settings.h"

enum error_code settings_check_fit(const struct settings_values *values, struct error *error)
{
    if (values->heartbeat * 2 > values->election_timeout.low)
        return error_set(error, ERROR_CONFIG,
                         "heartbeat must be at most half of the shortest election-timeout, or "
                         "followers lose patience with a healthy leader");
    if (values->client_input_bytes < values->max_value_bytes + values->max_key_bytes + KIB)
        return error_set(error, ERROR_CONFIG,
                         "client-input-bytes must hold max-value-bytes and max-key-bytes together "
                         "and 1KiB more, or the largest values could not be sent");
    if (values->clients_memory_bytes / 2 < values->client_input_bytes ||
        values->clients_memory_bytes / 2 < values->client_output_bytes)
        return error_set(error, ERROR_CONFIG,
                         "clients-memory-bytes must be at least twice client-input-bytes and twice "
                         "client-output-bytes, or one client could take what is for all");
    if (values->keyspace_classes != 0 && values->watch_history_bytes == 0)
        return error_set(error, ERROR_CONFIG,
                         "notify-keyspace-events needs watch-history-bytes: without a history "
                         "there is nothing to tell");
    if (settings_check_tls(values, error) != ERROR_NONE)
        return error->code;
    u64 record = values->client_input_bytes + 64 * KIB;
    if (values->segment_bytes < record)
        return error_set(error, ERROR_CONFIG,
                         "segment-bytes must exceed client-input-bytes by 64KiB, or the largest "
                         "command would not fit into a file of the log");
    /* The bound on frames follows from client-input-bytes and is fixed while the server runs. */
    if (values->message_bytes > values->client_input_bytes)
        return error_set(error, ERROR_CONFIG,
                         "message-bytes must be at most client-input-bytes, or peers would refuse "
                         "the largest messages");
    if (values->peer_queue_bytes < values->window_bytes + values->message_bytes)
        return error_set(error, ERROR_CONFIG,
                         "peer-queue-bytes must be at least window-bytes and message-bytes "
                         "together, or messages that the window allows would be dropped");
    for (const char *c = values->cluster_id; *c != '\0'; c++) {
        if (strchr("._-", *c) == NULL && !(*c >= '0' && *c <= '9') && !(*c >= 'a' && *c <= 'z') &&
            !(*c >= 'A' && *c <= 'Z'))
            return error_set(error, ERROR_CONFIG,
                             "cluster-id may have letters, digits, '.', '_' and '-' only");
    }
    return ERROR_NONE;
}
