/** The OpenTelemetry resource that describes this process. Loaded only when a signal is exported. */
import {
  defaultResource,
  detectResources,
  hostDetector,
  osDetector,
  processDetector,
  resourceFromAttributes,
  type Resource,
  type ResourceDetector,
} from "@opentelemetry/resources";

import { delay } from "../util/async/abort.ts";
import type { Identity } from "./identity.ts";
import { parseKeyValueList } from "./key-value-list.ts";

/** Exports wait up to this long for the cluster id, so that each time series keeps one identity. */
const CLUSTER_MS = 10_000;

/** Our attributes; OTEL_RESOURCE_ATTRIBUTES and OTEL_SERVICE_NAME win over them. */
export function createResource(identity: Identity, stopping: AbortSignal): Resource {
  const timeout = delay(CLUSTER_MS, stopping).catch(() => {});
  const own = resourceFromAttributes({ ...identity.attributes, "service.namespace": identity.cluster(timeout) });
  const detected = detectResources({ detectors: [hostDetector, osDetector, withoutCommandLine(processDetector)] });
  return defaultResource()
    .merge(detected)
    .merge(own)
    .merge(resourceFromAttributes(configuredAttributes(process.env)));
}

/** The SDK's own detector silently drops all attributes if one is invalid. */
function configuredAttributes({ OTEL_RESOURCE_ATTRIBUTES: list = "", OTEL_SERVICE_NAME: name }: NodeJS.ProcessEnv): Record<string, string> {
  return { ...parseKeyValueList(list).pairs, ...(name && { "service.name": name }) };
}

/** Omits the command line, which is long and may contain secrets. */
function withoutCommandLine(detector: ResourceDetector): ResourceDetector {
  return {
    detect(configuration) {
      const { attributes = {} } = detector.detect(configuration);
      return { attributes: Object.fromEntries(Object.entries(attributes).filter(([name]) => !name.startsWith("process.command"))) };
    },
  };
}
