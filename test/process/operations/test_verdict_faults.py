"""Under each fault of raftstress: "healthy" implies that a write succeeds at every member, "ready" that a read does,
and ok-to-stop that the cluster serves after the stop. After the fault, the cluster is healthy again."""
import os
import sys

import pytest

import verdict_trial
from cluster import BUILD, PATIENCE, run
from conftest import is_privileged
from mailraft.stress import nemeses
from mailraft.stress.run import Guard

ON_PACKETS = ("partition", "reset", "vanish")
IN_CI = [("inside", "link:followers"), ("inside", "link:replies"), ("inside", "disk:stalled")]
FAULTS = [("netns", "link:followers"), ("netns", "link:replies"), ("netns", "link:mtu")] + [
    (network, "%s:%s" % (name, target)) for name, nemesis in nemeses.ALL.items() for target in nemesis.targets
    for network in nemesis.networks if network == "inside" or (network == "netns" and name in ON_PACKETS)]


@pytest.mark.parametrize("network,fault", [pytest.param(*case, marks=pytest.mark.extended) for case in IN_CI] + [
    pytest.param(*case, marks=pytest.mark.nightly) for case in FAULTS if case not in IN_CI])
def test_the_verdict_is_true(network, fault):
    name = fault.partition(":")[0]
    if (network == "netns" or name == "full") and not is_privileged():
        pytest.skip("only root may make namespaces")
    if name in nemeses.ALL and (reason := nemeses.ALL[name].why_not(BUILD)):
        pytest.skip(reason)
    with Guard() as directory:
        code, text = run(sys.executable, "-u", verdict_trial.__file__, os.path.join(directory, "cluster"), network,
                         fault, timeout=4 * PATIENCE, env=dict(os.environ, PYTHONPATH=os.pathsep.join(sys.path)))
    assert code == 0, text
