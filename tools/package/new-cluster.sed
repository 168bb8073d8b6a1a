# Turns cluster.conf into the installed example, from which new clusters start. The file in the source tree keeps the
# built-in defaults, because existing clusters run from it.
s/^#redis-mode .*/&\nredis-mode standalone/
s/^#redis-version .*/&\nredis-version 7.4/
s/^#sentinel-port .*/&\nsentinel-port +20000/
