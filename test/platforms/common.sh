# shellcheck shell=bash
# Shared by the platform checks, which source it from the top of the tree.
roots=$PWD/build/platforms
mkdir -p "$roots"

fail() {
    echo "${0##*/}: $*" >&2
    exit 1
}

# fetch_root FILE MMDEBSTRAP_ARGUMENT...: creates the tarball $roots/FILE unless it exists.
fetch_root() {
    [ ! -f "$roots/$1" ] || return 0
    mmdebstrap --quiet --format=tar "${@:2}" "$roots/$1.part"
    mv "$roots/$1.part" "$roots/$1"
}

# offline COMMAND...: runs it with only a loopback interface, and ends every process that it leaves behind.
offline() {
    unshare --net --pid --fork --kill-child --mount-proc sh -ec 'ip link set lo up; "$@"' sh "$@"
}

# prints TEXT COMMAND...
prints() {
    local output
    output=$("${@:2}")
    [[ $output == *"$1"* ]] || fail "${*:2} printed \"$output\" instead of \"$1\""
}

# set_and_get_through_gateway: waits for raftgate on its default port, and leaves no key behind.
set_and_get_through_gateway() {
    for _ in {1..60}; do
        ! redis-cli -e ping >&2 || break
        sleep 1
    done
    prints OK redis-cli set gateway passed
    prints passed redis-cli get gateway
    prints 1 redis-cli del gateway
}

[ "$(id -u)" -eq 0 ] || fail "needs root"
