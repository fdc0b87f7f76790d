"""Follows a cluster with the operator side of pymesos, and prints what it is told. Asks all it can once a task runs.

operator-client.py MASTER AGENT
"""
import json
import sys

from pymesos import MesosOperatorAgentDriver, MesosOperatorMasterDriver, OperatorMaster

MASTER_QUESTIONS = "Health Flags Version LoggingLevel State Frameworks Executors Tasks Agents Roles Weights Master MaintenanceStatus MaintenanceSchedule Quota"
AGENT_QUESTIONS = "Health Flags Version LoggingLevel State Frameworks Executors Tasks Containers"


class Listener(OperatorMaster):
    has_queried = False

    def taskAdded(self, task):
        print("TASK_ADDED", task["task_id"]["value"], flush=True)

    def taskUpdated(self, update):
        print(update["state"], update["status"]["task_id"]["value"], flush=True)
        if update["state"] == "TASK_RUNNING" and not self.has_queried:
            self.has_queried = True
            ask()

    def frameworkAdded(self, framework):
        print("FRAMEWORK_ADDED", framework["framework_info"]["name"], flush=True)

    def frameworkUpdated(self, framework):
        print("FRAMEWORK_UPDATED", framework["framework_info"]["name"], flush=True)

    def frameworkRemoved(self, info):
        print("FRAMEWORK_REMOVED", info["name"], flush=True)


def ask():
    for who, driver, questions in [("master", master, MASTER_QUESTIONS), ("agent", agent, AGENT_QUESTIONS)]:
        for question in questions.split():
            print(who, question, json.dumps(getattr(driver, "get" + question)()), flush=True)


class Follower(MesosOperatorMasterDriver):
    """pymesos itself tells nobody of the first event."""

    def on_subscribed(self, info):
        print("SUBSCRIBED", flush=True)


master_address, agent_address = sys.argv[1:]
master = Follower(master_address, Listener())
agent = MesosOperatorAgentDriver(agent_address)
master.run()
