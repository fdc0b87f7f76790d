import test from "ava";
import { operatorContract } from "../../contracts/operator-contract.ts";
import { operatorTransports } from "../../contracts/operator-transports.ts";

for (const [name, open] of Object.entries(operatorTransports)) operatorContract(test, name, open);
