/** The names that a definition or a group can have at any depth. They only explain errors; the readers decide what is accepted. */
import { KEEP_PERIODS } from "./backup.ts";
import { APP_FIELDS } from "./fields.ts";
import { READ_ONLY } from "./read-app.ts";

const OTHER_NAMES = `
  accessKeyId address allow allowDuplicateWrites app appc apps arguments backup base64 basicAuth cache check checks command containerPath
  containerPort copies cpuPercent credential daily delaySeconds destPath discovery docker endPort enforceRole everySeconds executable executor
  executorResources expungeAfterSeconds external extract fillFrom forcePullImage gid gracePeriodSeconds group groups host hostPath hostPort
  hourly httpPort httpStatusCodesForReady ignoreHttp1xx image imagePath inactiveAfterSeconds intervalSeconds ipAddress ipProtocol keep key
  leaseSeconds linuxInfo max maxConsecutiveFailures maxErrorRate maxSize maxSurge maxUnavailable maximumOverCapacity min minimumHealthCapacity
  mode name network networkName networkNames onHostLoss open optional options outputFile owner parameters password path persistent pods port
  portDefinitions portIndex portMappings portName preserveLastResponse privileged profileName protocol public publicPort pullConfig redirect
  region relaunchEscalationTimeoutSeconds replaceWhenSilent repository requestsPerSecond requirePorts residency retries rewriteResponses
  scaleBy scaleDownDelaySeconds schedule seconds secret secretAccessKey service servicePort sharedPath shell size source startIntervalSeconds
  startPeriodSeconds sticky storeUrls stripPrefix targetPort taskLostBehavior text timeZone timeoutSeconds tls type uid uri uris value volumes
  warmupSeconds`;

export const FIELD_NAMES: ReadonlySet<string> = new Set([...APP_FIELDS, ...READ_ONLY, ...KEEP_PERIODS, ...OTHER_NAMES.trim().split(/\s+/)]);
