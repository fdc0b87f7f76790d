"""POST places an order, and GET lists the ids of all orders. It knows nothing about failovers, except to reconnect after an error."""
import json
import signal
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import psycopg2

PASSWORD = Path("/run/secrets/orders-password").read_text().strip()
lock = threading.Lock()
connection = None


def query(sql: str) -> object:
    """Keeps its connection open, as a pool would. Its timeouts end the wait for a dead host before the next primary is elected."""
    global connection
    with lock:
        try:
            if connection is None:
                connection = psycopg2.connect(password=PASSWORD, connect_timeout=3, tcp_user_timeout=10_000)
                connection.autocommit = True
            with connection.cursor() as cursor:
                cursor.execute(sql)
                return cursor.fetchone()[0]
        except psycopg2.Error:
            connection = None
            raise


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if self.path == "/health":
            self.respond(200, "ok")
        else:
            self.respond_with("select coalesce(json_agg(id order by id), '[]') from orders")

    def do_POST(self) -> None:
        self.respond_with("insert into orders default values returning id")

    def respond_with(self, sql: str) -> None:
        try:
            self.respond(200, query(sql))
        except psycopg2.Error as error:
            print(error, file=sys.stderr)
            self.respond(503, "the database is unavailable")

    def respond(self, status: int, value: object) -> None:
        body = f"{json.dumps(value)}\n".encode()
        self.send_response(status)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_request(self, *_: object) -> None:
        pass


signal.signal(signal.SIGTERM, lambda *_: sys.exit())
ThreadingHTTPServer(("", 8080), Handler).serve_forever()
