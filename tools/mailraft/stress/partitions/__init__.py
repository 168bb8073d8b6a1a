"""raftstress partitions: every pattern of broken links, on real processes."""
