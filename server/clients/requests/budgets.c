/* budgets.c - see budgets.h. */
#include "server/clients/requests/budgets.h"

/* A script can hold its heap, twice as much in writes and undo copies, a command's reply and its
 * own reply. These shares of the spare memory add up to eight ninths of it. */
enum { SCRIPT_MEMORY_SHARE = 5, COMMAND_MEMORY_SHARE = 3, REPLY_SHARE = 7 };

/* Steps also bound the tree nodes that an entry copies for its undo journal. The most take three
 * to five seconds. */
enum { SPARE_BYTES_PER_STEP = 8, SCRIPT_STEPS_MOST = 100000000, COMMAND_STEPS_MOST = 120000000 };

enum { SCRIPT_STEPS_BEFORE_REFUSALS = 5000000 };

static u32 choose(u32 setting, u64 scaled, u64 least, u64 most)
{
    return setting != 0 ? setting : (u32)u64_min(u64_max(scaled, least), most);
}

static struct budget_settings resolve(const struct budget_settings *settings, u64 spare_bytes,
                                      u32 level)
{
    bool scales = level >= FEATURE_REFUSALS;
    u64 spare = scales ? spare_bytes : 0;
    u64 steps = spare / SPARE_BYTES_PER_STEP;
    return (struct budget_settings){
        .command_steps = choose(settings->command_steps, steps, KV_STEPS_LEAST, COMMAND_STEPS_MOST),
        .command_memory_bytes = choose(settings->command_memory_bytes, spare / COMMAND_MEMORY_SHARE,
                                       KV_COMMAND_MEMORY_LEAST, 1024 * MIB),
        .script_steps =
            choose(settings->script_steps, steps,
                   scales ? KV_STEPS_LEAST : SCRIPT_STEPS_BEFORE_REFUSALS, SCRIPT_STEPS_MOST),
        .script_memory_bytes =
            choose(settings->script_memory_bytes, spare / SCRIPT_MEMORY_SHARE, 64 * MIB, 512 * MIB),
        .reply_bytes = choose(settings->reply_bytes, spare / REPLY_SHARE, 16 * MIB, 128 * MIB)};
}

static void take_settings(struct clients *clients)
{
    mutex_lock(&clients->shared.lock);
    clients->options.budgets = clients->shared.budgets;
    atomic_store(&clients->shared.budgets_changed, false);
    mutex_unlock(&clients->shared.lock);
}

/* A value that can be set can be read. Older releases need a reply to fit one peer message. */
static u32 fit_reply(const struct clients *clients, u64 bytes)
{
    const struct clients_options *options = &clients->options;
    if (clients->configuration.feature < FEATURE_REFUSALS)
        bytes = u64_min(bytes, options->input_bytes_max);
    u64 value_bytes = options->agreed != NULL ? limits_value_bytes(options->agreed) + KIB : 0;
    return (u32)u64_max(bytes, u64_max(options->reply_bytes_min, value_bytes));
}

void budgets_refresh(struct clients *clients)
{
    struct clients_options *options = &clients->options;
    if (atomic_load(&clients->shared.budgets_changed))
        take_settings(clients);
    u64 spare_bytes = options->quota != NULL ? atomic_load(&options->quota->spare_bytes) : 0;
    if (spare_bytes != clients->account.spare_bytes)
        clients->account.spare_bytes = spare_bytes;
    clients->budgets = resolve(&options->budgets, spare_bytes, clients->configuration.feature);
    options->limits.answer_bytes_max = fit_reply(clients, clients->budgets.reply_bytes);
}

struct kv_script_limits budgets_of(const struct clients *clients, bool is_script)
{
    const struct budget_settings *budgets = &clients->budgets;
    return (struct kv_script_limits){
        .key_bytes = clients->options.limits.key_bytes_max,
        .reply_bytes = clients->options.limits.answer_bytes_max,
        .steps = is_script ? budgets->script_steps : budgets->command_steps,
        .memory_bytes = is_script ? budgets->script_memory_bytes : budgets->command_memory_bytes};
}
