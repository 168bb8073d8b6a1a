/* identity.c - see identity.h. */
#include "server/rules/identity/identity.h"

u64 identity_voter_id(const struct identity *identity)
{
    return identity->voter_id != 0 ? identity->voter_id : identity->directory_id;
}

bool identity_is_named(const struct identity *identity, const struct member *member)
{
    return identity_voter_id(identity) == member_voter_id(member) &&
           identity->readmitted == member->readmission.entry.index;
}

bool identity_has_name_of(const struct identity *a, const struct identity *b)
{
    return identity_voter_id(a) == identity_voter_id(b) && a->readmitted == b->readmitted;
}

bool identity_is_same_start(const struct identity *a, const struct identity *b)
{
    return a->directory_id == b->directory_id && a->start_count == b->start_count &&
           a->starts[0] == b->starts[0];
}

u64 identity_draw(const struct identity *own, u64 salt)
{
    u64 x = own->directory_id ^ (own->starts[0] << 1 | own->starts[0] >> 63) ^ salt;
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9ULL;
    x = (x ^ x >> 27) * 0x94d049bb133111ebULL;
    x ^= x >> 31;
    return x != 0 ? x : 1;
}

bool identity_rename(struct identity *own, const struct member *member)
{
    u64 index = member->readmission.entry.index;
    if (member->directory_id != own->directory_id || member_voter_id(member) != 0 ||
        own->readmitted >= index)
        return false;
    own->voter_id = identity_draw(own, index);
    own->readmitted = index;
    own->non_voter = false;
    return true;
}

const char *distrust_words(enum distrust distrust)
{
    switch (distrust) {
#define X(name, words) \
    case name:         \
        return words;
        DISTRUSTS(X)
#undef X
    case DISTRUST_END:
        break;
    }
    return "identity mismatch";
}
