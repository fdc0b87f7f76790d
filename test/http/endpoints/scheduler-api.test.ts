import test from "ava";
import { schedulerContract } from "../../contracts/scheduler-contract.ts";
import { ways } from "../../support/scheduler-ways.ts";

for (const [name, open] of Object.entries(ways)) schedulerContract(test, name, open);
