"""Three machines, as network namespaces, that run the key-value store as the documentation says."""

import os
import re
import subprocess
import sys

NODES = (1, 2, 3)
OWN_ADDRESS = "10.0.0.254"  # Of the operator, in the namespace of the test itself.


def enter_namespace():
    """Restarts this program in a new network namespace. Returns False if not permitted."""
    if os.environ.get("HAWSER_OWN_NETWORK"):
        return True
    for unshare in (["unshare", "-n"], ["unshare", "-r", "-n"]):
        probe = "ip link add near type veth peer name far && unshare -n true"
        if subprocess.run([*unshare, "sh", "-c", probe], stderr=subprocess.DEVNULL,
                          check=False).returncode == 0:
            os.environ["HAWSER_OWN_NETWORK"] = "1"
            os.execvp(unshare[0], [*unshare, sys.executable, *sys.argv])
    return False


def code_block(page, text):
    """Returns the code block of a Markdown file that contains `text`, without indentation."""
    with open(page, encoding="utf-8") as file:
        lines = file.read().splitlines()
    blocks, fenced = [[]], False
    for line in lines:
        if line.startswith("```"):
            fenced = not fenced
            blocks.append([])
        elif fenced:
            blocks[-1].append(line)
        elif line.startswith("    "):
            blocks[-1].append(line[4:])
        elif line:
            blocks.append([])
    return next("\n".join(block) + "\n" for block in blocks if text in "\n".join(block))


class Machines:
    """The machines 10.0.0.1 to 10.0.0.3, each with a server. Use it with `with`."""

    def __init__(self, kv, docs, directory):
        self.kv = kv
        self.docs = docs
        self.store_page = f"{docs}/../tools/kv_demo/README.md"
        self.directory = directory
        self.holders = {}
        self.servers = {}

    def __enter__(self):
        self.connect()
        self.create_certificates()
        for node in NODES:
            os.mkdir(f"{self.directory}/{node}")
            self.start(node, "--bootstrap")
        return self

    def __exit__(self, *_):
        for link in ("switch", *(f"port{node}" for node in self.holders)):
            self.ip(f"link del {link}")
        for process in [*self.servers.values(), *self.holders.values()]:
            process.kill()
            process.wait()

    def connect(self):
        """Creates a namespace for each machine, and a bridge between them."""
        self.ip("link set lo up")
        self.ip("link add switch type bridge")
        self.ip(f"addr add {OWN_ADDRESS}/24 dev switch")
        self.ip("link set switch up")
        for node in NODES:
            # The sleeping process keeps the namespace.
            holder = subprocess.Popen(["unshare", "-n", "sh", "-c", "echo ready; exec sleep 3600"],
                                      stdout=subprocess.PIPE)
            self.holders[node] = holder
            with holder.stdout as output:
                output.readline()
            self.ip(f"link add port{node} type veth peer name eth netns {holder.pid}")
            self.ip(f"link set port{node} master switch up")
            self.ip("link set lo up", node)
            self.ip("link set eth up", node)
            self.ip(f"addr add 10.0.0.{node}/24 dev eth", node)

    def wrap(self, node, command):
        """Returns the command that runs `command` on a machine."""
        return ["nsenter", "-t", str(self.holders[node].pid), "-n", *command]

    def ip(self, words, node=None):
        command = ["ip", *words.split()]
        subprocess.run(command if node is None else self.wrap(node, command), check=True)

    def create_certificates(self):
        """Runs the documented commands for each node and for the operator."""
        commands = code_block(f"{self.docs}/production.md", "openssl req -x509")
        commands = commands.replace("orders", "kv-demo")
        ca, leaf = re.split(r"^(?=openssl req -newkey)", commands, maxsplit=1, flags=re.M)
        scripts = [ca]
        scripts += [re.sub(r"(node ?|/|10\.0\.0\.)7", rf"\g<1>{node}", leaf) for node in NODES]
        scripts.append(re.sub(r"URI:[^\\]*", "DNS:operator", leaf).replace("node7", "operator"))
        scripts.append(code_block(self.store_page, "admin.token)"))
        for script in scripts:
            script = script.replace("/etc/kv/", "")
            subprocess.run(["sh", "-ec", script], cwd=self.directory, check=True,
                           stderr=subprocess.DEVNULL)

    def start(self, node, *flags):
        """Starts a server with the kv.conf of the README of the store."""
        conf = code_block(self.store_page, "--directory=/var/lib/kv")
        conf = conf.replace("--id=1", f"--id={node}")
        conf = re.sub(r"^(--\w+_address=10\.0\.0\.)1", rf"\g<1>{node}", conf, flags=re.M)
        conf = conf.replace("/var/lib/kv", f"{self.directory}/{node}")
        conf = conf.replace("/etc/kv/node.", f"{self.directory}/node{node}.")
        path = self.write(f"kv{node}.conf", conf)
        with open(f"{self.directory}/{node}.log", "ab") as log:
            command = self.wrap(node, [self.kv, f"--flagfile={path}", *flags, "serve"])
            self.servers[node] = subprocess.Popen(command, stdout=log, stderr=log)

    def write(self, name, text):
        """Writes a documented file with the paths of this test, and returns its path."""
        text = re.sub(r"/etc/(kv|prometheus)/", f"{self.directory}/", text)
        with open(f"{self.directory}/{name}", "w", encoding="utf-8") as file:
            file.write(text)
        return f"{self.directory}/{name}"
