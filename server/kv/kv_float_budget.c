/* kv_float_budget.c - limits the extreme floats of a command or transaction. See kv_execute.h. */
#include "server/kv/kv_execute.h"

enum { ORDINARY_FLOAT_WORK = 4096 }; /* up to this is paid for by the size of the command */

bool kv_afford_float(const struct execution *execution)
{
    struct kv *kv = execution->kv;
    if (kv->budget.float_work < KV_BUDGET_WORK_MAX || kv->now.level < FEATURE_QUOTAS)
        return true;
    kv_refuse(kv, execution->answer,
              "ERR not executed: this command or transaction has too many floats with extreme "
              "exponents or lengths; split it into smaller ones");
    return false;
}

void kv_charge_float(const struct execution *execution, u64 work)
{
    if (work > ORDINARY_FLOAT_WORK)
        execution->kv->budget.float_work += work;
}
