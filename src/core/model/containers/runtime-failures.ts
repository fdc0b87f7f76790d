/** The terms for a host that has the container tools, but on which containers fail (8.21). */
import { type Attribute, Value_Type } from "../../../wire/gen/mesos/v1/mesos.ts";

/** As in Docker, the exit status of a container that the runtime has refused to start. */
export const RUNTIME_FAILURE_STATUS = 125;

/** In the offers of an agent on which even an empty container fails. */
export const FAILING_RUNTIME_ATTRIBUTE = "mesarch.containers_fail";
export const FAILING_RUNTIME: Attribute = { name: FAILING_RUNTIME_ATTRIBUTE, type: Value_Type.TEXT, text: { value: "true" } };
