"""Runs a command five times over the Mesos HTTP API, and continues through failovers. See docs/mesos/frameworks.md.

    python3 examples/hello-framework.py [COMMAND]    # MESARCH_MASTERS names masters other than those of `mesarch dev`
"""

import http.client
import itertools
import json
import os
import sys
import time
from contextlib import closing
from urllib.parse import urljoin, urlsplit

MASTERS = os.environ.get("MESARCH_MASTERS", "http://127.0.0.1:5050,http://127.0.0.1:5051,http://127.0.0.1:5052").split(",")
COMMAND = sys.argv[1] if len(sys.argv) > 1 else "echo hello; sleep 1"
NEEDS = {"cpus": 0.1, "mem": 32}
TIMEOUT_SECONDS = 45  # three heartbeats
NEVER_STARTED = {"TASK_DROPPED", "TASK_UNKNOWN"}
ENDED = {"TASK_FINISHED", "TASK_FAILED", "TASK_KILLED", "TASK_ERROR", "TASK_GONE", "TASK_GONE_BY_OPERATOR"}


class Framework:
    def __init__(self):
        self.leader = self.stream_id = self.framework_id = None
        self.waiting = 5
        self.launched = set()
        self.task_numbers = itertools.count(1)

    def run(self):
        """Tries the masters in turn. After any failure it subscribes again, and reconciliation repairs its state."""
        for master in itertools.cycle(MASTERS):
            try:
                redirect = self.subscribe(master)
                if redirect:
                    self.subscribe(redirect)
            except (OSError, ValueError, http.client.HTTPException) as error:
                print(f"{self.leader}: {error}", file=sys.stderr)
            time.sleep(0.5)

    def subscribe(self, master):
        """Handles events until the stream ends. Returns the leader's URL if this master redirects."""
        self.leader, self.stream_id = master, None
        info = {"name": "hello", "user": "", "failover_timeout": 600, "capabilities": [{"type": "PARTITION_AWARE"}]}
        with closing(self.post("SUBSCRIBE", subscribe={"framework_info": {**info, "id": self.framework_id}})) as connection:
            response = connection.getresponse()
            if response.status == 307:
                return urljoin(master, response.headers["Location"])
            if 400 <= response.status < 500:
                sys.exit(f"SUBSCRIBE: {response.status} {response.read().decode()}")
            if response.status != 200:
                raise ConnectionError(f"SUBSCRIBE: {response.status}")
            self.stream_id = response.headers["Mesos-Stream-Id"]
            # RecordIO: a length, a line feed, and that many bytes.
            while length := response.readline():
                self.handle(json.loads(response.read(int(length))))
                if self.is_done():
                    self.call("TEARDOWN")
                    sys.exit(0)

    def post(self, kind, **fields):
        headers = {"Content-Type": "application/json", "Accept": "application/json"}
        if self.stream_id:
            headers["Mesos-Stream-Id"] = self.stream_id
        connection = http.client.HTTPConnection(urlsplit(self.leader).netloc, timeout=TIMEOUT_SECONDS)
        connection.request("POST", "/api/v1/scheduler", json.dumps({"type": kind, "framework_id": self.framework_id, **fields}), headers)
        return connection

    def call(self, kind, **fields):
        with closing(self.post(kind, **fields)) as connection:
            response = connection.getresponse()
            if response.status != 202:
                raise ConnectionError(f"{kind}: {response.status} {response.read().decode()}")

    def is_done(self):
        return self.waiting == 0 and not self.launched

    def handle(self, event):
        if event["type"] == "SUBSCRIBED":
            self.framework_id = event["subscribed"]["framework_id"]
            print("subscribed as", self.framework_id["value"], flush=True)
            self.call("RECONCILE", reconcile={"tasks": [{"task_id": {"value": task_id}} for task_id in self.launched]})
        elif event["type"] == "OFFERS":
            for offer in event["offers"]["offers"]:
                tasks = [self.new_task(offer) for _ in range(min(self.waiting, fits(offer)))]
                launch = {"type": "LAUNCH", "launch": {"task_infos": tasks}}  # no tasks: declines the offer
                self.call("ACCEPT", accept={"offer_ids": [offer["id"]], "operations": [launch]})
        elif event["type"] == "UPDATE":
            status = event["update"]["status"]
            task_id, state = status["task_id"]["value"], status["state"]
            print(task_id, state, status.get("message", ""), flush=True)
            if task_id in self.launched and state in NEVER_STARTED | ENDED:
                self.launched.remove(task_id)
                if state in NEVER_STARTED:
                    self.waiting += 1
            if "uuid" in status:
                self.call("ACKNOWLEDGE", acknowledge={key: status[key] for key in ("agent_id", "task_id", "uuid")})
        elif event["type"] == "ERROR":
            # If the reply to TEARDOWN was lost, the next subscription is refused.
            sys.exit(0 if self.is_done() else event["error"]["message"])

    def new_task(self, offer):
        """Records the task before it is sent, because an ACCEPT without a reply may still take effect."""
        task_id = f"hello-{next(self.task_numbers)}"
        self.waiting -= 1
        self.launched.add(task_id)
        return {
            "name": task_id,
            "task_id": {"value": task_id},
            "agent_id": offer["agent_id"],
            "command": {"value": COMMAND},
            "resources": [{"name": name, "type": "SCALAR", "scalar": {"value": value}} for name, value in NEEDS.items()],
        }


def fits(offer):
    """Returns how many tasks the offer has room for."""
    return min(int(sum(r["scalar"]["value"] for r in offer["resources"] if r["name"] == name) / need) for name, need in NEEDS.items())


Framework().run()
