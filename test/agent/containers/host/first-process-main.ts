/** Started as the first process of a namespace of pids: ends with 7 once an orphan was taken note of. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { leaveFirstPlace } from "../../../../src/agent/containers/host/first-process.ts";

leaveFirstPlace();
const orphan = spawnSync("/bin/sh", ["-c", "sleep 0 > /dev/null & echo $!"], { encoding: "utf8" }).stdout.trim();
while (existsSync(`/proc/${orphan}`)) await delay(5);
process.exit(7);
