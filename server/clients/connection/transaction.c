/* transaction.c - see transaction.h. */
#include "server/clients/connection/transaction.h"

#include "common/memory.h"

struct transaction *transaction_create(void)
{
    struct transaction *transaction = memory_alloc_zero(1, sizeof(*transaction));
    buffer_init(&transaction->commands);
    return transaction;
}

void transaction_destroy(struct transaction *transaction)
{
    if (transaction == NULL)
        return;
    buffer_deinit(&transaction->commands);
    memory_free(transaction);
}

u64 transaction_memory(const struct transaction *transaction)
{
    return transaction == NULL ? 0 : sizeof(*transaction) + transaction->commands.capacity;
}
