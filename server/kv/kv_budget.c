/* kv_budget.c - see kv_budget.h. */
#include "server/kv/kv_budget.h"

#include <inttypes.h>

#include "common/value.h"
#include "server/kv/kv_refusal.h"

#define SLOW_PATTERN "ERR the pattern is too complex to match; shorten it, or use fewer '*'"
/* Frozen, because scripts can store it: see kv_wording.h. */
#define OLD_SLOW_PATTERN                                                           \
    "ERR this pattern takes too long to be compared with the keys that are here; " \
    "make it shorter, or give it fewer '*'"

enum { ORDINARY_FLOAT_WORK = 4096 }; /* up to this is paid for by the size of the command */

/* ---- limits ---- */

/* A command reserves an upper bound, but a script pays for the actual work. The margin keeps the
 * estimate from refusing a script that would have stayed within its steps. */
static u64 work_of_script_steps(u64 steps)
{
    return steps * KV_VISIT_WORK + KV_BUDGET_WORK_MAX;
}

bool kv_budget_begin(struct kv *kv, const struct kv_script_limits *limits, bool has_script,
                     u64 arguments, struct buffer *answer)
{
    static const struct kv_script_limits least = {.steps = KV_STEPS_LEAST,
                                                  .memory_bytes = KV_COMMAND_MEMORY_LEAST};
    struct kv_budget *budget = &kv->budget;
    if (!kv_level(kv)->has_budgets)
        return true;
    budget->limits = limits->steps != 0 ? *limits : least;
    budget->has_script = has_script;
    budget->work_max = has_script ? work_of_script_steps(budget->limits.steps)
                                  : (u64)budget->limits.steps * KV_VISIT_WORK;
    budget->memory_left = budget->limits.memory_bytes;
    return kv_afford(&(struct execution){.kv = kv, .answer = answer}, 0, arguments);
}

struct kv_budget kv_budget_of_call(const struct kv *kv)
{
    const struct kv_scripting *scripting = &kv->scripting;
    struct kv_budget budget = KV_BUDGET_UNUSED;
    if (!kv_level(kv)->has_budgets)
        return budget;
    budget.limits = scripting->limits;
    budget.has_script = true;
    budget.work_max = work_of_script_steps(scripting->budget.steps);
    budget.memory_left = scripting->budget.heap_bytes -
                         u64_min(scripting->budget.heap_bytes, scripting->written_bytes);
    return budget;
}

u64 kv_budget_enter_script(struct kv *kv)
{
    struct kv_scripting *scripting = &kv->scripting;
    const struct kv_budget *budget = &kv->budget;
    scripting->written_bytes = budget->limits.memory_bytes - budget->memory_left;
    scripting->budget.steps =
        u64_min(scripting->budget.steps, (budget->work_max - budget->work) / KV_VISIT_WORK);
    return scripting->budget.steps;
}

void kv_budget_leave_script(struct kv *kv, u64 steps_before)
{
    const struct kv_scripting *scripting = &kv->scripting;
    u64 memory_max = kv->budget.limits.memory_bytes;
    kv_charge(kv, (steps_before - scripting->budget.steps) * KV_VISIT_WORK);
    kv->budget.memory_left = memory_max - u64_min(memory_max, scripting->written_bytes);
}

/* ---- time and memory ---- */

static const char *steps_setting(const struct kv_budget *budget)
{
    return budget->has_script ? "script-max-steps" : "command-max-steps";
}

static bool refuse_limit(const struct execution *execution, const char *setting, u32 limit)
{
    kv_refuse(execution->kv, execution->answer,
              "ERR not executed: the command exceeds the limit %s (%u)", setting, limit);
    return false;
}

static bool refuse_work(const struct execution *execution)
{
    const struct kv_budget *budget = &execution->kv->budget;
    if (kv_level(execution->kv)->has_budgets)
        return refuse_limit(execution, steps_setting(budget), budget->limits.steps);
    kv_refuse(execution->kv, execution->answer,
              "ERR not executed: a command or transaction may scan at most %d elements, or look "
              "up or change %d; work on smaller ranges",
              KV_BUDGET_WORK_MAX / KV_VISIT_WORK, KV_BUDGET_WORK_MAX / KV_UPDATE_WORK);
    return false;
}

bool kv_afford(const struct execution *execution, u64 visits, u64 updates)
{
    struct kv_budget *budget = &execution->kv->budget;
    u64 work = u64_min(visits, budget->work_max) * KV_VISIT_WORK +
               u64_min(updates, budget->work_max) * KV_UPDATE_WORK;
    if (work > budget->work_max - budget->work)
        return refuse_work(execution);
    budget->work += work;
    return true;
}

void kv_charge(struct kv *kv, u64 work)
{
    kv->budget.work += u64_min(work, kv->budget.work_max - kv->budget.work);
}

bool kv_afford_memory(const struct execution *execution, u64 bytes)
{
    struct kv_budget *budget = &execution->kv->budget;
    if (bytes > budget->memory_left)
        return refuse_limit(execution,
                            budget->has_script ? "script-max-memory" : "command-max-memory",
                            budget->limits.memory_bytes);
    budget->memory_left -= bytes;
    return true;
}

/* A transaction would get the same error after the command, so this needs no feature level. A
 * script would get another. */
bool kv_afford_copies(struct kv *kv, u64 changes)
{
    if (!kv->journal.active || (kv->budget.has_script && !kv_level(kv)->checks_copies_early))
        return true;
    u64 bytes = kv_journal_copies_after(kv, changes);
    return bytes <= kv->budget.memory_left ||
           kv_afford_memory(&(struct execution){.kv = kv}, bytes);
}

/* ---- replies ---- */

/* The limit in the header of a write is max-value-bytes. */
static bool is_limited_as_value(const struct execution *execution)
{
    return kv_command_info(execution->kv->executing)->writes &&
           execution->kv->budget.limits.reply_bytes == 0;
}

u64 kv_reply_limit(const struct execution *execution)
{
    return u64_max(execution->limit, execution->kv->budget.limits.reply_bytes);
}

/* A single element is always within the command's limit: it was written in one piece. */
bool kv_afford_reply(const struct execution *execution, u64 strings, u64 bytes)
{
    struct kv_budget *budget = &execution->kv->budget;
    u64 size = budget->reply_bytes + bytes + u64_min(strings, UINT32_MAX) * VALUE_AROUND_SIZE;
    if (size > kv_reply_limit(execution) && (strings > 1 || budget->reply_bytes > 0)) {
        kv_refuse(execution->kv, execution->answer,
                  "ERR not executed: the reply would have about %" PRIu64
                  " bytes, and the limit is %" PRIu64 " (%s); ask for fewer elements at a time",
                  size, kv_reply_limit(execution),
                  is_limited_as_value(execution) ? "max-value-bytes" : "max-answer-bytes");
        return false;
    }
    if (size > budget->reply_room) {
        kv_refuse(
            execution->kv, execution->answer,
            "ERR not executed: the replies of this transaction would exceed max-answer-bytes");
        return false;
    }
    budget->reply_bytes = size;
    return true;
}

/* ---- patterns and floats ---- */

u64 kv_glob_steps_left(const struct kv *kv)
{
    return kv_level(kv)->has_budgets ? (kv->budget.work_max - kv->budget.work) / KV_GLOB_WORK + 1
                                     : KV_SCAN_STEPS_MAX;
}

void kv_refuse_pattern(const struct execution *execution)
{
    struct kv *kv = execution->kv;
    if (kv_level(kv)->has_budgets)
        kv_refuse(kv, execution->answer, SLOW_PATTERN " (%s)", steps_setting(&kv->budget));
    else
        kv_refuse(kv, execution->answer, OLD_SLOW_PATTERN);
}

bool kv_afford_float(const struct execution *execution)
{
    struct kv *kv = execution->kv;
    if (kv_level(kv)->has_budgets)
        return kv->budget.work < kv->budget.work_max || refuse_work(execution);
    if (kv->budget.float_work < KV_BUDGET_WORK_MAX || !kv_level(kv)->limits_floats)
        return true;
    kv_refuse(kv, execution->answer,
              "ERR not executed: this command or transaction has too many floats with extreme "
              "exponents or lengths; split it into smaller ones");
    return false;
}

void kv_charge_float(const struct execution *execution, u64 work)
{
    if (work <= ORDINARY_FLOAT_WORK)
        return;
    if (kv_level(execution->kv)->has_budgets)
        kv_charge(execution->kv, work);
    else
        execution->kv->budget.float_work += work;
}
