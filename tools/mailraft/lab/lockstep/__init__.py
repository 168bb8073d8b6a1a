"""The deterministic grader for programs in any language. Start with cluster.py, then stage.py."""
