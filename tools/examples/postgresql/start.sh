#!/bin/sh
# start.sh DATA HOST [OPTION...]: starts PostgreSQL as a daemon. Server 1 is the primary, and the others are standbys.
set -eu
cd "$1"
host=$2 primary=10.77.0.1
shift 2
PATH=$(pg_config --bindir):$PATH
if [ ! -d db ] && [ "$host" = $primary ]; then
    initdb --no-sync --auth=trust new
    echo 'host all,replication all samenet trust' >>new/pg_hba.conf
    mv new db
elif [ ! -d db ]; then
    until pg_basebackup --host=$primary --pgdata=new --no-sync --checkpoint=fast --write-recovery-conf; do sleep 1; done
    mv new db
fi
# The default for shared memory would leave files in /dev/shm after a kill.
pg_ctl start --pgdata=db --no-wait -o "-h $host -k $PWD -c dynamic_shared_memory_type=sysv -c wal_keep_size=1GB $*"
