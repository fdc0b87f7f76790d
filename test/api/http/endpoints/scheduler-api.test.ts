import test from "ava";
import { schedulerContract } from "../../../contracts/scheduler-contract.ts";
import { schedulerTransports } from "../../../support/scheduler-transports.ts";

for (const [name, open] of Object.entries(schedulerTransports)) schedulerContract(test, name, open);
