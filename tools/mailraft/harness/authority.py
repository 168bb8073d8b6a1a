"""Certificates for tests and benchmarks."""
import os
import subprocess


class Authority:
    """Signs certificates, with the openssl command."""

    def __init__(self, directory, name="authority"):
        self.directory = directory
        self.name = name
        os.makedirs(directory, exist_ok=True)
        self.certificate = self.path(name + ".crt")
        self.openssl("req", "-x509", *self.new_key(name), "-days", "3650", "-subj", "/CN=" + name,
                     "-addext", "keyUsage=critical,keyCertSign,cRLSign", "-out", self.certificate)

    def path(self, name):
        return os.path.join(self.directory, name)

    def new_key(self, name):
        return ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout",
                self.path(name + ".key")]

    def openssl(self, *words):
        done = subprocess.run(["openssl", *words], cwd=self.directory, capture_output=True, text=True, timeout=300)
        assert done.returncode == 0, done.stderr

    def sign(self, name, *names, days=365, usage=None):
        """NAME.crt and NAME.key, for these names."""
        with open(self.path(name + ".names"), "w") as file:
            file.write("subjectAltName=%s\n" % ",".join(names))
            if usage:
                file.write("extendedKeyUsage=%s\n" % usage)
        self.openssl("req", *self.new_key(name), "-subj", "/CN=" + name, "-out", name + ".csr")
        self.openssl("x509", "-req", "-in", name + ".csr", "-CA", self.certificate, "-CAkey",
                     self.path(self.name + ".key"), "-CAcreateserial", "-days", str(days), "-extfile",
                     name + ".names", "-out", name + ".new")
        os.rename(self.path(name + ".new"), self.path(name + ".crt"))
