/* kv_execute_notify.c - the cluster's notify-keyspace-events. The store only keeps the value. */
#include "server/kv/kv_execute.h"

void kv_show_notify(const struct kv *kv, u64 index)
{
    struct kv_view *view = kv->view;
    if (view == NULL || view->notify == kv->notify)
        return;
    view->notify = kv->notify;
    if (view->notify_changed != NULL)
        view->notify_changed(view->context, u64_max(index, view->replayed_index));
}

void kv_execute_notify(struct execution *execution)
{
    struct kv *kv = execution->kv;
    const struct kv_argument *word = &execution->arguments[0];
    i64 classes = 0;
    if (!kv_number_parse(word->data, word->size, &classes) || classes < 0 ||
        classes >= KV_NOTIFY_IS_SET) {
        value_error(execution->answer,
                    "ERR invalid event classes; use CONFIG SET notify-keyspace-events");
        return;
    }
    kv->notify = KV_NOTIFY_IS_SET | (u32)classes;
    kv_show_notify(kv, kv->now.id.index);
    value_ok(execution->answer);
}
