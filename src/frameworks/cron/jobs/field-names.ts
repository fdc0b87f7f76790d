/** The names that a job can have at any depth. They only explain errors; the readers decide what is accepted. */

const NAMES = `
  arguments asRead async cache catchUp command concurrent constraints container containerPath containerPort cpus dataProcessingJobType
  description destPath disabled disk docker environmentVariables epsilon executable executor executorFlags external extract fetch
  forcePullImage gpus highPriority historyLimit hostPath hostPort image jobs key labels maxCompletionTime mem mode name network networkGroups
  networkInfos networkName options outputFile output_file overlap owner ownerName parameters parents persistent portMappings priority
  privileged protocol provider retries retryDelay retryUnknown revocableCpus role runAsUser schedule scheduleTimeZone schedule_time_zone
  secret serviceGroup shell softError taskInfoData type uri uris value valueFrom volumes`;

export const FIELD_NAMES: ReadonlySet<string> = new Set(NAMES.trim().split(/\s+/));
