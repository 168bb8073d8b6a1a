# Turns cluster.conf into the installed example, from which new clusters start. The file in the source tree keeps the
# built-in defaults, because existing clusters run from it.
s/^#sentinel-port .*/&\nsentinel-port +20000/
