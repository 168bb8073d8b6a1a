"""Machines for tests of what a package does to one: each is this machine's own root, over which it writes into
memory, with a real systemd, processes, users and network of its own. Nothing that happens there is seen here,
and nothing stays, however the test ends: all of it belongs to processes that die with the test.

Several of them hang on one network (Network), each with the address 10.88.0.N."""
import ctypes
import os
import shutil
import subprocess
import tempfile
import unittest

from cluster import PATIENCE, die_with_parent, wait_until

# Keeps the disk ($1) and the network interface from one boot to the next.
HARDWARE = """
set -e
mount --make-rprivate /
mount -t tmpfs none "$1"
mkdir "$1/upper" "$1/work" "$1/root"
echo ready
exec sleep infinity
"""
# In a namespace of mounts of its own: $1 is the new root's place, $2 the host's name.
BOOT = r"""
set -e
mount --make-rprivate /
mount -t overlay overlay -o "lowerdir=/,upperdir=$1/upper,workdir=$1/work" "$1/root"
cd "$1/root"
mount -t proc proc proc
mount -t sysfs sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs tmpfs run
mount -t tmpfs tmpfs tmp
mount -t tmpfs tmpfs dev
for device in null zero full random urandom tty; do
    touch "dev/$device"
    mount --bind "/dev/$device" "dev/$device"
done
mkdir dev/pts dev/shm dev/mqueue
mount -t devpts -o ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
mount -t tmpfs tmpfs dev/shm
hostname "$2"
# The kernel is this machine's: no sysctl, binfmt handler, device setting or module of the guest may reach it.
mount --bind proc/sys proc/sys
mount -o remount,bind,ro proc/sys
mount -o remount,bind,ro sys
mount -t tmpfs tmpfs usr/lib/systemd/system-generators
mkdir -p run/systemd/system
for unit in systemd-modules-load modprobe@; do
    ln -s /dev/null "run/systemd/system/$unit.service"
done
if [ ! -e etc/systemd/system/machine.target ]; then
    echo "$2" >etc/hostname
    cat /proc/sys/kernel/random/uuid | tr -d - >etc/machine-id
    # Of this machine's own services none is wanted there; those of a package that is installed are.
    rm -rf etc/systemd/system/* usr/sbin/policy-rc.d
    printf '[Unit]\nRequires=dbus.socket systemd-journald.service\n' >etc/systemd/system/machine.target
else
    rm -rf etc/systemd/system/machine.target.wants
    [ ! -d etc/systemd/system/multi-user.target.wants ] ||
        cp -a etc/systemd/system/multi-user.target.wants etc/systemd/system/machine.target.wants
fi
# Whoever were in a chroot could have no namespaces of users.
pivot_root . mnt
exec /usr/bin/env -i -C / container=test PATH=/usr/sbin:/usr/bin:/sbin:/bin sh -c 'umount -l /mnt && exec "$@"' sh \
    /lib/systemd/systemd --system --unit=machine.target --show-status=no --log-target=null
"""
PARTS = ("--mount", "--pid", "--uts", "--ipc", "--cgroup")


def missing():
    """Why there can be no such machine here; None: there can."""
    if os.geteuid() != 0:
        return "only root can have machines of its own"
    for program in ("unshare", "nsenter", "ip", "/lib/systemd/systemd", "dbus-daemon"):
        if shutil.which(program) is None:
            return "there is no %s here" % program
    return None


class _Cgroup:
    """A group for all that a machine makes, since groups do not go by themselves."""

    SCRIPT = 'mount --make-rprivate / && mount -t cgroup2 none "$0" && '

    def __init__(self, directory):
        self.mount = os.path.join(directory, "cgroup")
        self.name = "mailraft-%d-%s" % (os.getpid(), os.path.basename(directory))
        os.makedirs(self.mount)

    def words(self):
        """What a command is preceded by, to begin in it."""
        script = self.SCRIPT + 'mkdir "$0/$1" && echo $$ >"$0/$1/cgroup.procs" && umount "$0" && shift && exec "$@"'
        return ["unshare", "--mount", "sh", "-c", script, self.mount, self.name]

    def remove(self):
        script = self.SCRIPT + 'find "$0/$1" -depth -type d -exec rmdir {} + 2>/dev/null; [ ! -d "$0/$1" ]'
        wait_until("the machine's groups are gone", lambda: subprocess.run(
            ["unshare", "--mount", "sh", "-c", script, self.mount, self.name], check=False).returncode == 0)


class Network:
    """What the machines hang on: a bridge in a namespace of its own."""

    def __init__(self):
        self.process = subprocess.Popen(["unshare", "--net", "sleep", "infinity"], preexec_fn=die_with_parent)
        wait_until("it has a namespace", lambda: os.stat("/proc/self/ns/net").st_ino !=
                   os.stat("/proc/%d/ns/net" % self.process.pid).st_ino)
        self.run("link add bridge type bridge")
        self.run("link set bridge up")

    def run(self, words):
        subprocess.run(["nsenter", "--net", "-t", str(self.process.pid), "ip", *words.split()], check=True)

    def add(self, number, pid):
        self.run("link add port%d type veth peer name eth0 netns %d" % (number, pid))
        self.run("link set port%d master bridge up" % number)

    def enter(self):
        """This thread, and all that it starts from now on, is on it with the address 10.88.0.254, and nowhere
        else."""
        CLONE_NEWNET = 0x40000000
        self.run("address add 10.88.0.254/24 dev bridge")
        self.run("link set lo up")
        with open("/proc/%d/ns/net" % self.process.pid) as namespace:
            assert ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), CLONE_NEWNET) == 0

    def close(self):
        self.process.kill()
        self.process.wait()


class Machine:
    def __init__(self, directory, number=1, network=None):
        self.number = number
        self.address = "10.88.0.%d" % number
        self.directory = os.path.join(directory, "machine%d" % number)
        os.makedirs(os.path.join(self.directory, "root"))
        self.cgroup = _Cgroup(self.directory)
        self.hardware = subprocess.Popen(
            ["unshare", "--mount", "--net", "sh", "-c", HARDWARE, "sh", os.path.join(self.directory, "root")],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            preexec_fn=die_with_parent)
        with self.hardware.stdout as output:
            if (line := output.readline()) != "ready\n":
                raise unittest.SkipTest("no machine of its own here: " + line)
        self.network = network
        if network is not None:
            network.add(number, self.hardware.pid)
        self.power_on()

    def power_on(self):
        """Boots from what is on its disk, and starts the enabled units."""
        if self.network is not None:
            self.network.run("link set port%d up" % self.number)
        inside = ["nsenter", "--mount", "--net", "-t", str(self.hardware.pid)]
        setup = "link set lo up\n"
        if self.network is not None:
            setup += "address replace %s/24 dev eth0\nlink set eth0 up\n" % self.address
        subprocess.run([*inside, "ip", "-batch", "-"], input=setup, text=True, check=True)
        with open(os.path.join(self.directory, "console"), "wb") as console:
            self.process = subprocess.Popen(
                [*inside, *self.cgroup.words(), "unshare", *PARTS, "--fork", "--kill-child", "sh", "-c", BOOT, "sh",
                 os.path.join(self.directory, "root"), "machine%d" % self.number],
                stdin=subprocess.DEVNULL, stdout=console, stderr=console, preexec_fn=die_with_parent)
        wait_until("it has booted", self._has_booted)

    def power_off(self):
        """Its processes die, and its peers get no reset. Its disk keeps even unsynced writes."""
        if self.process.returncode is not None:
            return
        if self.network is not None:
            self.network.run("link set port%d down" % self.number)
        self.process.kill()
        self.process.wait()
        self.cgroup.remove()

    def reboot(self):
        self.power_off()
        self.power_on()

    def _has_booted(self):
        if self.process.poll() is not None:
            with open(os.path.join(self.directory, "console")) as console:
                raise unittest.SkipTest("no machine of its own here: " + console.read()[-500:])
        with open("/proc/%d/task/%d/children" % (self.process.pid, self.process.pid)) as children:
            found = children.read().split()
        if not found:
            return False
        self.init = int(found[0])
        return self.run("systemctl", "is-active", "dbus.socket")[1].strip() == "active"

    def words(self, *words, **environment):
        """What runs a command there, as root."""
        return ["nsenter", "-t", str(self.init), "--all", "--root", "--wd", "/usr/bin/env", "-i", "HOME=/root",
                "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "DEBIAN_FRONTEND=noninteractive",
                *("%s=%s" % item for item in environment.items()), *words]

    def run(self, *words, timeout=PATIENCE, **environment):
        """Its exit code, and what it printed on both streams."""
        done = subprocess.run(self.words(*words, **environment), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=timeout, preexec_fn=die_with_parent,
                              check=False)
        return done.returncode, done.stdout

    def must(self, *words, **options):
        """The same, of what cannot fail: what it printed."""
        code, text = self.run(*words, **options)
        assert code == 0, "%s: %d: %s" % (" ".join(words), code, text)
        return text

    def put(self, path, text, mode=0o644):
        subprocess.run(self.words("install", "-D", "-m", "%o" % mode, "/dev/stdin", path), input=text, text=True,
                       check=True)

    def copy(self, source, path, *options):
        """`options`: of the program install."""
        with open(source, "rb") as file:
            subprocess.run(self.words("install", "-D", "-m", "644", *options, "/dev/stdin", path), stdin=file,
                           check=True)

    def fetch(self, path, to):
        with open(to, "wb") as file:
            subprocess.run(self.words("cat", path), stdout=file, check=True)

    def close(self):
        """As when its power is cut. Once more is a no-op."""
        if self.hardware.returncode is not None:
            return
        self.network = None
        self.power_off()
        self.hardware.kill()
        self.hardware.wait()
        shutil.rmtree(self.directory)


class Case(unittest.TestCase):
    """A test with a directory of its own, where there can be machines."""

    def setUp(self):
        why = missing()
        if why is not None:
            self.skipTest(why)
        self.directory = tempfile.mkdtemp(prefix="mailraft-")
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)
