/* check_service.c - the state of service, for every combination of conditions. */
#include "server/clients/policy/service.h"

#include "test/unit/support/unit.h"

static constexpr u64 START_NS = 100 * NS_PER_S;
static constexpr u64 ELECTION_NS = 300 * NS_PER_MS;
static constexpr u64 LEADER_WAIT_NS = 2 * NS_PER_S;
static constexpr struct conditions HEALTHY = {.election_ns = ELECTION_NS,
                                              .leader_wait_ns = LEADER_WAIT_NS,
                                              .has_leader = true,
                                              .sheds_clients = true};

static bool take_bit(u32 *bits)
{
    bool bit = (*bits & 1) != 0;
    *bits >>= 1;
    return bit;
}

/* All faults begin at START_NS. Returns false beyond the last combination. */
static bool nth_conditions(u32 bits, struct conditions *conditions)
{
    *conditions = HEALTHY;
    conditions->stalled_ns = take_bit(&bits) ? START_NS : 0;
    conditions->stale_ns = take_bit(&bits) ? START_NS : 0;
    conditions->has_leader = take_bit(&bits);
    conditions->is_diverged = take_bit(&bits);
    conditions->is_stopped = take_bit(&bits);
    conditions->sheds_clients = take_bit(&bits);
    conditions->uses_sentinel = take_bit(&bits);
    conditions->has_patient_balancer = take_bit(&bits);
    bool is_removed = take_bit(&bits);
    if (take_bit(&bits))
        conditions->drain = (struct drain_times){START_NS + NS_PER_S, START_NS + 2 * NS_PER_S,
                                                 3 * NS_PER_S, is_removed};
    conditions->hold = (enum service_hold)bits;
    return bits <= HOLD_ALL;
}

static struct service serving(void)
{
    const struct service initial = service_initial(NS_PER_S);
    return service_decide(&initial, &HEALTHY, 2 * NS_PER_S);
}

static bool is_right(const struct service *service, const struct conditions *conditions, u64 age_ns)
{
    bool fails = conditions->stalled_ns != 0 || !conditions->has_leader ||
                 (conditions->is_diverged && conditions->stale_ns != 0);
    bool is_cut_off = fails && age_ns >= ELECTION_NS + LEADER_WAIT_NS && !conditions->is_stopped;
    bool drains = conditions->drain.grace_ends_ns != 0;
    bool refuses = conditions->is_stopped || conditions->drain.is_removed ||
                   (conditions->stalled_ns != 0 && age_ns >= LEADER_WAIT_NS);
    bool serves = !fails && !drains && !conditions->is_stopped && conditions->hold == HOLD_NOBODY;
    bool is_announced = service->unready_ns != 0 && service->unready_ns < service->deadline_ns;
    u64 brief_ns = conditions->has_patient_balancer ? 1500 * NS_PER_MS : 3 * ELECTION_NS;
    bool moves_clients =
        fails && conditions->uses_sentinel && age_ns >= brief_ns && !conditions->is_stopped;
    return service->failure.failed == fails && service_is_cut_off(service) == is_cut_off &&
           service_is_stopped(service) == conditions->is_stopped &&
           service_is_stalled(service) == (conditions->stalled_ns != 0) &&
           (service->state == SERVICE_SERVING) == serves && service->refusal.failed == refuses &&
           (service->period != PERIOD_NONE) == drains &&
           service->extended_period <= service->period &&
           service->sheds ==
               (is_cut_off && (conditions->sheds_clients || conditions->uses_sentinel)) &&
           service->sheds_idle == (service->sheds || moves_clients) &&
           (!service->sheds || service->closes_refused) &&
           (conditions->sheds_clients || service->sheds || !service->closes_refused) &&
           is_announced == (fails && conditions->sheds_clients);
}

START_TEST(service_decide__follows_every_combination_of_conditions)
{
    struct conditions conditions;
    for (u32 bits = 0; nth_conditions(bits, &conditions); bits++) {
        struct service service = serving();
        for (u64 age_ns = 0; age_ns <= 6 * NS_PER_S; age_ns += 100 * NS_PER_MS) {
            service = service_decide(&service, &conditions, START_NS + age_ns);
            if (!is_right(&service, &conditions, age_ns))
                ck_abort_msg("conditions %u after %u ms", bits, (u32)(age_ns / NS_PER_MS));
        }
        service = service_decide(&service, &HEALTHY, START_NS + 7 * NS_PER_S);
        ck_assert(service.state == SERVICE_SERVING && !service.sheds && service.unready_ns == 0);
    }
}
END_TEST

START_TEST(service_decide__closes_in_place_of_a_refusal_until_just_after_a_recovery)
{
    struct conditions leaderless = HEALTHY;
    leaderless.has_leader = false;
    struct service service = service_initial(NS_PER_S);
    service = service_decide(&service, &leaderless, 2 * NS_PER_S);
    ck_assert(!service.closes_refused); /* it has never served */
    service = serving();
    service = service_decide(&service, &leaderless, START_NS);
    service = service_decide(&service, &HEALTHY, START_NS + NS_PER_S);
    ck_assert(service.closes_refused);
    service = service_decide(&service, &HEALTHY, START_NS + NS_PER_S + ELECTION_NS);
    ck_assert(!service.closes_refused);
}
END_TEST

START_TEST(service_decide__keeps_idle_clients_until_an_early_cut_off)
{
    struct conditions leaderless = HEALTHY;
    leaderless.has_leader = false;
    leaderless.uses_sentinel = true;
    leaderless.leader_wait_ns = ELECTION_NS;
    struct service service = serving();
    service = service_decide(&service, &leaderless, START_NS);
    service = service_decide(&service, &leaderless, START_NS + 2 * ELECTION_NS - 1);
    ck_assert(!service.sheds_idle);
}
END_TEST

START_TEST(service_decide__withdraws_a_server_that_stays_unhealthy)
{
    struct conditions full = HEALTHY;
    full.sheds_clients = full.has_patient_balancer = true;
    full.unhealthy_ns = START_NS;
    struct service service = serving();
    service = service_decide(&service, &full, START_NS + 2 * NS_PER_S);
    ck_assert(service.unready_ns == START_NS + 1500 * NS_PER_MS && !service.sheds_idle);
    service = service_decide(&service, &full, START_NS + 3 * NS_PER_S);
    ck_assert(service.sheds_idle && !service.sheds && !service.closes_refused);
    /* The checks also fail without a leader, and the next one may pass. */
    full.has_leader = false;
    service = service_decide(&service, &full, START_NS + 4 * NS_PER_S);
    full.has_leader = true;
    service = service_decide(&service, &full, START_NS + 5 * NS_PER_S);
    ck_assert(!service.sheds_idle && service.withdrawn_ns == 0);
}
END_TEST

UNIT_MAIN("service")
