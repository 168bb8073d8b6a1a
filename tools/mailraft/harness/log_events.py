"""Regular expressions for events in a server's logfmt log."""

STARTED = r" event=started"
CORRUPTION = r" event=corruption"
ENTRIES_LOST = r" event=entries_lost"
READ_FAILED = r" event=read_failed"
FILES_ALTERED = r" event=files_deleted"
IDENTITY_MISMATCH = r" event=identity_mismatch"
EXIT_ON_STALLED_DISK = r" stalled_on=disk"

# These capture numbers.
MESSAGES_AFFECTED = r" affected=(\d+) peer="
LOG_RECOVERED = r" event=log_recovered ms=(\d+)"
SNAPSHOT_TAKEN = r" event=snapshot_taken bytes=(\d+) ms=(\d+)"
SNAPSHOT_RECEIVED = r" event=snapshot_received bytes=(\d+) ms=(\d+) load_ms=(\d+)"
