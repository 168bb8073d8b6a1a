/* check_fuzz_reach.c - the targets for store commands execute every command of the table at the
 * newest feature level, alone and in a transaction, without a seed for it. */
#include "server/kv/kv_store.h"
#include "server/kv/kv_transaction.h"
#include "test/fuzz/fuzz.h"
#include "test/unit/support/unit.h"

enum { DRAWS = 12000 };

static bool in_transaction;
static bool executed[2][KV_COMMAND_END]; /* by in_transaction */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
typeof(kv_execute) __real_kv_execute, __wrap_kv_execute;
typeof(kv_execute_transaction) __real_kv_execute_transaction, __wrap_kv_execute_transaction;

void __wrap_kv_execute(struct kv *kv, enum kv_command command, u32 limit,
                       const struct kv_argument *arguments, u32 count, struct buffer *answer)
{
    executed[in_transaction][command] |= kv->now.level == FEATURE_NEWEST;
    __real_kv_execute(kv, command, limit, arguments, count, answer);
}

void __wrap_kv_execute_transaction(struct kv *kv, const u8 *data, size_t size,
                                   struct buffer *answer)
{
    in_transaction = true;
    __real_kv_execute_transaction(kv, data, size, answer);
    in_transaction = false;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static const char *first_missed(const struct fuzz_target *target)
{
    for (u32 opcode = KV_NONE + 1; opcode < KV_COMMAND_END; opcode++) {
        const struct kv_command_info *info = kv_command_info((enum kv_command)opcode);
        /* The text target cannot name the internal forms of commands. */
        if (target == &fuzz_collections &&
            kv_command_find((const u8 *)info->name, strlen(info->name)) != info)
            continue;
        if (!executed[false][opcode] ||
            (!executed[true][opcode] && kv_transaction_takes(info->command)))
            return info->name;
    }
    return NULL;
}

static void must_reach_all(const struct fuzz_target *target)
{
    u8 input[2048];
    memset(executed, 0, sizeof(executed));
    for (u32 choice = 0; choice < DRAWS && first_missed(target) != NULL; choice++)
        fuzz_run(target, input, target->repair(input, 0, sizeof(input), 2 * choice + 1));
    const char *missed = first_missed(target);
    ck_assert_msg(missed == NULL, "fuzz_%s never executes %s", target->name, missed);
}

START_TEST(command__reaches_every_command)
{
    must_reach_all(&fuzz_command);
}
END_TEST

START_TEST(collections__reaches_every_command)
{
    must_reach_all(&fuzz_collections);
}
END_TEST

UNIT_MAIN("fuzz_reach")
