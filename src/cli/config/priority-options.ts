/** Options that `mesarch run` and `mesarch cron add` share. */
import { PRIORITIES } from "../../core/model/offers/priority.ts";
import { choice, onOff } from "./declare.ts";

export const priorityOptions = {
  priority: choice(PRIORITIES, { doc: "Only batch tasks can be preempted; default: the priority of the role", group: "Task" }),
  revocableCpus: onOff({ doc: "Take --cpus from the agents' revocable resources; needs --priority batch", default: false, group: "Task" }),
};
