"""A village reaches its county through a real Squid, a real nginx, or both; all on loopback."""

from __future__ import annotations

import os
import shutil
import socket
import subprocess
import tempfile
from contextlib import contextmanager
from pathlib import Path

import pytest

from p2pmed import open_node
from p2pmed.discovery.diagnosis import last_try
from p2pmed.discovery.web_addresses import read_endpoint
from p2pmed.errors import ConfigError
from p2pmed.node.home.config import Config, read_config, write_config
from p2pmed.testing import local_network, until
from p2pmed.testing.homes import PASSPHRASE
from tests.node.test_county_model import ask

EXAMPLE = Path(__file__).parents[2] / "examples" / "county.nginx.conf"
NGINX, SQUID = (shutil.which(e, path=f"{os.environ['PATH']}:/usr/sbin") for e in ("nginx", "squid"))
needs_both = pytest.mark.skipif(not (NGINX and SQUID), reason="apt install nginx squid")


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as line:
        return line.getsockname()[1]


def listens(port):
    with socket.socket() as line:
        return line.connect_ex(("127.0.0.1", port)) == 0


@contextmanager
def running(*words):
    with subprocess.Popen(words, stderr=subprocess.DEVNULL) as process:
        try:
            yield
        finally:
            process.terminate()


def nginx(folder, port, node):
    """The example, with a certificate for 127.0.0.1 from an authority that Python 3.13's default
    checks refuse: it has no key usage.
    """
    (folder / "names").write_text("subjectAltName=IP:127.0.0.1\n")
    for words in (
        "req -x509 -newkey ed25519 -nodes -subj /CN=County -keyout ca.key -out ca.crt",
        "req -newkey ed25519 -nodes -subj /CN=x -keyout health.example.key -out web.csr",
        "x509 -req -in web.csr -CA ca.crt -CAkey ca.key -extfile names -out health.example.crt",
    ):
        subprocess.run(["openssl", *words.split()], cwd=folder, check=True, capture_output=True)
    server = EXAMPLE.read_text().replace("listen 443", f"listen 127.0.0.1:{port}")
    server = server.replace("/etc/ssl", str(folder)).replace(":7420", f":{node.port}")
    # So that the node can tell nginx from the village.
    server = server.replace("proxy_http_version", "proxy_bind 127.0.0.2; proxy_http_version")
    kinds = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
    (folder / "nginx.conf").write_text(
        "daemon off; master_process off; pid pid; events {} http { access_log off;"
        f"{''.join(f'{kind}_temp_path {kind};' for kind in kinds)}\n{server}}}"
    )
    return running(NGINX, "-p", folder, "-e", "stderr", "-c", "nginx.conf")


@contextmanager
def squid(port, *allowed):
    """It wants a login, and only tunnels, to these ports of this machine."""
    with tempfile.TemporaryDirectory() as scratch:
        Path(scratch).chmod(0o755)  # Squid gives up root
        Path(scratch, "hosts").write_text("127.0.0.1 county.test\n")
        settings = f"""
            http_port 127.0.0.1:{port}
            hosts_file {scratch}/hosts
            dns_nameservers 127.0.0.1
            auth_param basic program /usr/lib/squid/basic_fake_auth
            acl known proxy_auth clinic
            acl allowed port {" ".join(map(str, allowed))}
            http_access deny !known
            http_access allow CONNECT allowed to_localhost
            http_access deny all
            pid_filename none
            cache_log /dev/null
            access_log none
            netdb_filename none
            pinger_enable off
            shutdown_lifetime 0 seconds
            visible_hostname proxy.test
        """
        Path(scratch, "squid.conf").write_text(settings)
        with running(SQUID, "-N", "-n", f"p2pmed{port}", "-f", f"{scratch}/squid.conf"):
            yield


@needs_both
async def test_a_village_reaches_its_county_through_what_lies_between(tmp_path, monkeypatch):
    """Each obstacle is named; then an entry is anchored by each way."""
    secure, proxy, nobody = free_port(), free_port(), free_port()
    web = f"https://127.0.0.1:{secure}/villages"
    monkeypatch.setenv("HOME", str(tmp_path))
    async with local_network() as network:

        def opened(home, **settings):
            config = Config(host="127.0.0.1", port=0, discovery=False, **settings)
            return open_node(home, passphrase=PASSPHRASE, config=config)

        async def says(node, address):
            return last_try((await ask(node, "general.attempt", address=address))["why"])

        home = network.home("clinic", name="mu", place="shan/mu")
        async with opened(network.home("county", name="shan", place="shan")) as county:
            await county.found_mesh()
            with nginx(tmp_path, secure, county), squid(proxy, secure, county.port, nobody):
                await until(lambda: listens(secure) and listens(proxy), "the proxies", seconds=60)
                by_squid = {"proxy": f"http://127.0.0.1:{proxy}"}
                async with opened(home, proxy=f"127.0.0.1:{nobody}") as mu:
                    await mu.found_mesh()
                    assert await says(mu, web) == "the proxy does not answer"
                async with opened(home, **by_squid) as mu:
                    assert await says(mu, web) == "the proxy wants a login"
                    (tmp_path / ".netrc").write_text("machine 127.0.0.1 login clinic password x\n")
                    (tmp_path / ".netrc").chmod(0o600)
                    assert await says(mu, "county.test:9") == "the proxy refuses this address"
                    assert await says(mu, f"county.test:{nobody}") == "the proxy does not reach it"
                    assert await says(mu, f"127.0.0.1:{nobody}") == "nobody answers"
                    assert (await says(mu, web)).startswith("its certificate is not trusted")
                trust = {"ca_certificate": (tmp_path / "ca.crt").read_text()}
                async with opened(home, **trust) as mu:
                    assert "another program" in await says(mu, web + "/elsewhere")
                    misnamed = web.replace("127.0.0.1", "localhost")
                    assert await says(mu, misnamed) == "its certificate is for another name"
                monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca.crt"))
                ways = ((web, {}), (web, by_squid), (f"county.test:{county.port}", by_squid))
                for at, (address, settings) in enumerate(ways):
                    async with opened(home, peers=(address,), **settings) as mu:
                        made = await mu.drugs.commission(
                            "09506000134352", "L", "2090-03", (f"A{at}",)
                        )
                        await made.receipt.anchored(timeout=60)
                        links = (node.inner.shell.links for node in (mu, county))
                        seen = [each.view(each.peers[0]).address for each in links]
                        assert seen == [address, "127.0.0.1"]
                        await ask(mu, "general.dial", address=address, forget=True)


@pytest.mark.parametrize(
    ("typed", "text", "goes_by_proxy"),
    [
        (" HTTPS://Health.Example:443/Villages/ ", "https://health.example/Villages", True),
        ("https://[FD00::7]:8443", "https://[fd00::7]:8443", True),
        ("http://10.20.0.7:7420", "http://10.20.0.7:7420", True),
        ("health.example", "health.example:7420", True),
        ("10.20.0.7", "10.20.0.7:7420", False),
        ("desk.local:7421", "desk.local:7421", False),
    ],
)
def test_an_address_has_one_spelling(typed, text, goes_by_proxy):
    endpoint = read_endpoint(typed, default_port=7420)
    assert (endpoint.text, endpoint.goes_by_proxy) == (text, goes_by_proxy)
    assert read_endpoint(text) == endpoint


@pytest.mark.parametrize(
    "typed", ["ftp://a.example", "https://", "https://me:secret@a.example", "https://a.example/x?y"]
)
def test_what_is_no_address_is_refused_without_its_password(typed):
    for setting in ({"peers": (typed,)}, {"proxy": typed}):
        with pytest.raises(ConfigError) as refused:
            Config(**setting)
        assert "secret" not in str(refused.value)


def test_the_settings_keep_the_proxy():
    config = Config(proxy="http://proxy.example:3128", peers=("https://health.example/villages",))
    assert read_config(write_config(config)) == config
    assert "proxy" not in write_config(Config())  # released versions refuse the name


@pytest.mark.skipif(not shutil.which("openssl"), reason="needs openssl")
def test_the_authority_is_a_setting_that_takes_only_a_certificate(tmp_path):
    make = "openssl req -x509 -newkey ed25519 -nodes -subj /CN=County -keyout key -out crt"
    subprocess.run(make.split(), cwd=tmp_path, check=True, capture_output=True)
    pem, key = (tmp_path / "crt").read_text(), (tmp_path / "key").read_text()
    pasted = read_config(f"ca_certificate = '''\n{pem}'''")
    assert read_config(write_config(pasted)).ca_certificate == pem
    for wrong in ("ca.crt", key, pem + key, "证书"):
        with pytest.raises(ConfigError, match="ca_certificate"):
            Config(ca_certificate=wrong)
