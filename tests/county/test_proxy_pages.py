"""A proxy's own page in the store's place is no empty bucket, deletion or absent object."""

import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from p2pmed.county.store import Access, NoSuchObject, Store, StoreError

PAGE = b"<html><head><title>Sign in</title></head><body><p>Please</p></body></html>"
EMPTY = b"<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>"
ABSENT = b"<Error><Code>NoSuchKey</Code></Error>"


@contextmanager
def store_that_answers(answer):
    """``answer(method, path)`` gives the status and the body."""

    class Handler(BaseHTTPRequestHandler):
        def reply(self):
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            status, body = answer(self.command, self.path)
            self.send_response(status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_GET = do_PUT = do_DELETE = reply  # noqa: N815

        def log_message(self, *_):
            """Silent."""

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            url = f"http://127.0.0.1:{server.server_address[1]}/county"
            yield Store(Access(url, "name", "secret", key="0" * 64))
        finally:
            server.shutdown()


@pytest.mark.parametrize("status", [200, 404])
def test_a_page_is_an_error_for_every_request(status):
    with store_that_answers(lambda *_: (status, PAGE)) as store:
        for call in (store.sizes, store.folders, store.delete, lambda e: store.put(e, [b"a"], 1)):
            with pytest.raises(StoreError) as raised:
                call("seats")
            assert not isinstance(raised.value, NoSuchObject)


def test_an_empty_bucket_and_an_absent_object_are_believed():
    def answer(method, path):
        return (200, EMPTY) if "list-type" in path else (404, ABSENT)

    with store_that_answers(answer) as store:
        assert (store.sizes("seats"), store.folders("seats")) == ({}, [])
        store.delete("gone")
        with pytest.raises(NoSuchObject):
            store.get("gone")
