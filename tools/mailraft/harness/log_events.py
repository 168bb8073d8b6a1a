"""Regular expressions for events in a server's logfmt log.

Each matches log keys. The alternatives that match message text are for release 0.1.0, which lacks those keys.
"""

STARTED = r" event=started| is up: peers at "
CORRUPTION = r' event=corruption|room=storage msg=".*(?:damaged|is not used: what)'
ENTRIES_LOST = r" event=entries_lost|room=storage msg=.*(?:lost entries|the log can be used through)"
READ_FAILED = r" event=read_failed|room=server msg=.*cannot read .* from the disk"
FILES_ALTERED = r" event=files_deleted"
IDENTITY_MISMATCH = r" event=identity_mismatch|room=server msg=.*(?:not recognise|names another data directory)"
EXIT_ON_STALLED_DISK = r" stalled_on=disk|ending without the server's thread, which waits for the disk"

# These capture numbers. The groups of the alternative that did not match are empty.
MESSAGES_AFFECTED = r' affected=(\d+) peer=|msg="(\d+) messages to server \d+ were lost'
LOG_RECOVERED = r" event=log_recovered ms=(\d+)|log recovered: \d+ entries, .* in (\d+) ms"
SNAPSHOT_TAKEN = r" event=snapshot_taken bytes=(\d+) ms=(\d+)|taken: (\d+) bytes in (\d+) ms"
SNAPSHOT_RECEIVED = (r" event=snapshot_received bytes=(\d+) ms=(\d+) load_ms=(\d+)"
                     r"|received and loaded: (\d+) bytes in (\d+) ms, of these (\d+) ms")
