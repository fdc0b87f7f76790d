"""Runs commands as tasks of a framework made with pymesos: each once, until all have ended. Prints what it hears.

framework.py zk://SERVERS/PATH|MASTER EXECUTOR ID COMMAND [ID COMMAND ...]

EXECUTOR: the command line of an executor, which is given the commands as data and sends messages back; empty: none.
"""
import getpass
import sys
import traceback

from pymesos import MesosSchedulerDriver, Scheduler, decode_data, encode_data

master, executor, *words = sys.argv[1:]
waiting = dict(zip(words[::2], words[1::2]))
left = set(waiting)


def task(name, agent_id):
    resources = [{"name": name, "type": "SCALAR", "scalar": {"value": value}} for name, value in [("cpus", 0.1), ("mem", 32)]]
    task = {"name": name, "task_id": {"value": name}, "agent_id": agent_id, "resources": resources}
    if not executor:
        return {**task, "command": {"value": waiting[name]}}
    info = {"executor_id": {"value": "runner"}, "name": "runner", "command": {"value": executor}, "resources": resources}
    return {**task, "executor": info, "data": encode_data(waiting[name].encode())}


class Runner(Scheduler):
    def registered(self, driver, framework_id, master_info):
        print("SUBSCRIBED", flush=True)

    def reregistered(self, driver, master_info):
        print("SUBSCRIBED", flush=True)
        driver.reconcileTasks([])

    def resourceOffers(self, driver, offers):
        for offer in offers:
            # None: it is declined.
            driver.launchTasks(offer["id"], [task(name, offer["agent_id"]) for name in waiting])
            waiting.clear()

    def statusUpdate(self, driver, update):
        name, state = update["task_id"]["value"], update["state"]
        print(name, state, flush=True)
        if executor and state == "TASK_RUNNING":
            driver.sendFrameworkMessage(update["executor_id"], update["agent_id"], encode_data(name.encode()))
        if state not in ("TASK_STARTING", "TASK_RUNNING"):
            left.discard(name)
        if not left:
            driver.stop()

    def frameworkMessage(self, driver, executor_id, agent_id, data):
        print("MESSAGE", decode_data(data).decode(), flush=True)


class Driver(MesosSchedulerDriver):
    """pymesos exits if a call raises in a callback, as one does when the leadership ends at that moment."""

    def on_event(self, event):
        try:
            super().on_event(event)
        except Exception:
            traceback.print_exc()


# It acknowledges each update after statusUpdate, and removes the framework when it is stopped.
Driver(Runner(), {"name": "pymesos", "user": getpass.getuser()}, master).run()
