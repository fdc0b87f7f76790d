/** The variables that Marathon gives every task, and the service's own. */
import { HOST_ADDRESS_VARIABLE } from "../../../core/model/labels.ts";
import { DNS_SEARCH_VARIABLE } from "../../../core/model/network/service-dns.ts";
import { Environment_Variable_Type, Secret_Type, type TaskInfo } from "../../../sdk/index.ts";
import { containerPortOf, type Launch } from "./launch.ts";

export type Variable = NonNullable<NonNullable<TaskInfo["command"]>["environment"]>["variables"][number];

/** Marathon leaves out longer labels, too. */
const MAX_LABEL_LENGTH = 512;

/** The service's own variables take precedence. */
export function environmentOf(launch: Launch): Variable[] {
  const provided =
    launch.app.marathonVariables === false
      ? taskVariables(launch).filter(([name]) => name !== "HOST" && !name.startsWith("MARATHON_"))
      : [...taskVariables(launch), ...portVariables(launch)];
  const variables = new Map([...provided, ...Object.entries(launch.app.env)]);
  return Array.from(variables, ([name, value]) =>
    typeof value === "string" ? { name, value } : secretVariable(name, launch.readSecret(launch.app.secrets[value.secret]!.source)),
  );
}

export function secretOf({ app, readSecret }: Launch, name: string): NonNullable<Variable["secret"]> {
  return secretValue(readSecret(app.secrets[name]!.source));
}

export function secretValue(data: Uint8Array): NonNullable<Variable["secret"]> {
  return { type: Secret_Type.VALUE, value: { data } };
}

export function secretVariable(name: string, data: Uint8Array): Variable {
  return { name, type: Environment_Variable_Type.SECRET, secret: secretValue(data) };
}

function taskVariables({
  app,
  taskId,
  index,
  version,
  host,
  hostAddress = host,
  dnsServer = "",
  searchDomain,
  volumeState,
}: Launch): [string, string][] {
  const labels = Object.entries(app.labels)
    .filter(([, value]) => value.length <= MAX_LABEL_LENGTH)
    .map(([key, value]): [string, string] => [variableName(key), value]);
  const image = app.container?.docker?.image;
  return [
    ["HOST", host],
    ["MESOS_TASK_ID", taskId],
    ["MESARCH_INSTANCE_INDEX", String(index)],
    ...(volumeState === undefined ? [] : [["MESARCH_VOLUME_STATE", volumeState] as [string, string]]),
    [HOST_ADDRESS_VARIABLE, hostAddress],
    ["MESARCH_DNS_SERVER", dnsServer],
    ...(searchDomain === undefined ? [] : [[DNS_SEARCH_VARIABLE, searchDomain] as [string, string]]),
    ["MARATHON_APP_ID", app.id],
    ["MARATHON_APP_VERSION", version],
    ...(image === undefined ? [] : [["MARATHON_APP_DOCKER_IMAGE", image] as [string, string]]),
    ["MARATHON_APP_RESOURCE_CPUS", decimal(app.cpus)],
    ["MARATHON_APP_RESOURCE_MEM", decimal(app.mem)],
    ["MARATHON_APP_RESOURCE_DISK", decimal(app.disk)],
    ["MARATHON_APP_RESOURCE_GPUS", String(app.gpus)],
    ["MARATHON_APP_LABELS", labels.map(([name]) => name).join(" ")],
    ...labels.map(([name, value]): [string, string] => [`MARATHON_APP_LABEL_${name}`, value]),
  ];
}

/** A port that has no host port is given by its container port. */
function portVariables(launch: Launch): [string, string][] {
  const numbers = launch.app.ports.map((_, index) => String(launch.hostPorts[index] ?? containerPortOf(launch, index)));
  const variables: [string, string][] =
    numbers.length === 0
      ? []
      : [
          ["PORT", numbers[0]!],
          ["PORTS", numbers.join(",")],
        ];
  for (const [index, { name, containerPort, servicePort }] of launch.app.ports.entries()) {
    const [number, declared] = [numbers[index]!, containerPort ?? servicePort];
    variables.push([`PORT${index}`, number]);
    if (declared !== 0) variables.push([`PORT_${declared}`, number]);
    // A shell cannot read a name with a dash, which Marathon keeps.
    if (name !== undefined) variables.push([`PORT_${name.toUpperCase()}`, number], [`PORT_${variableName(name)}`, number]);
  }
  return variables;
}

function variableName(text: string): string {
  return text.replace(/\W+/g, "_").toUpperCase();
}

/** Scripts expect Java's form, "128.0". */
function decimal(amount: number): string {
  return Number.isInteger(amount) ? amount.toFixed(1) : String(amount);
}
