/**
 * The TypeScript SDK of mesarch: write a framework (`connectScheduler`), operate a cluster (`OperatorClient`), follow who
 * leads (`LeaderTracker`). Everything survives the loss of masters by itself.
 *
 *     import { commandTask, connectScheduler, fits } from "mesarch";
 */
import "./node-version.ts";

export { connectScheduler, SchedulerSession, type OfferLike, type SchedulerOptions } from "./scheduler/scheduler.ts";
export type { AgentReport, HostReport, SchedulerEvent } from "./scheduler/events.ts";
export type { DiskFailure } from "./scheduler/events.ts";
export { type Silence, SilentHosts } from "./scheduler/silent-hosts.ts";
export { connectExecutor, ExecutorSession, type ExecutorOptions, type UpdateOptions } from "./executor/executor.ts";
export type { ExecutorEvent } from "./executor/executor-events.ts";
export type { FilterOptions, LaunchOrigin, TaskReference } from "./scheduler/calls.ts";
export type { CallOptions } from "./scheduler/pending-calls.ts";
export { newFrameworkId, type FrameworkCapability, type FrameworkChanges, type FrameworkOptions } from "./scheduler/framework.ts";
export type { AgentCondition, OfferConstraints } from "./scheduler/offer-constraints.ts";
export {
  amounts,
  commandTask,
  exitStatus,
  fits,
  isTerminal,
  scalarResource,
  taskStateName,
  type CommandTaskOptions,
  type TaskStateName,
} from "./tasks/tasks.ts";

export { executorTask, taskGroup, type CustomExecutorOptions, type ExecutorTaskOptions, type TaskGroup, type TaskGroupOptions } from "./tasks/executors.ts";
export {
  createVolumeOperation,
  destroyVolumeOperation,
  growVolumeOperation,
  persistentVolume,
  reserved,
  reserveOperation,
  shrinkVolumeOperation,
  unreserveOperation,
  type OperationOptions,
  type ReservationOptions,
  type VolumeOptions,
} from "./resources/operations.ts";
export { findVolume, planDestroyVolume, planNewVolume, planOnVolume, type FeedbackOptions, type NewVolumeOptions, type VolumeUse } from "./resources/volume-plans.ts";
export type { OperationReference } from "./scheduler/calls.ts";
export { OperationState } from "../wire/gen/mesos/v1/mesos.ts";
export { findLaunchProblem, type LaunchProblem, type LaunchProblemOptions } from "./tasks/launch-problem.ts";
export type { ContainerOptions } from "./tasks/container.ts";
export type { HealthCheckOptions } from "./tasks/health.ts";
export { campaign, type Campaign, type CampaignOptions } from "./store/campaign.ts";
export type { QuotaView, RoleQuota, RoleView } from "../wire/gen/mesarch/v1/quota.ts";
export type { QuotaChange } from "./operator/quota.ts";
export type { StoreView } from "../wire/gen/mesarch/v1/operator.ts";
export type { Term } from "./store/term.ts";
export type { FrameworkStore, StoreChange, StoreEntry, StoreListOptions, StorePage, StoreUsage } from "./store/store.ts";
export { MemoryStore } from "./store/memory-store.ts";
export { WritePipeline, type PipelineChange } from "./store/write-pipeline.ts";
export { storeLimits } from "../core/model/bounds/store-limits.ts";
export { PRIORITIES, type Priority } from "../core/model/offers/priority.ts";
export type { Claim, ClaimTerms } from "./scheduler/claims.ts";
export { wasPreempted } from "./tasks/tasks.ts";
export { TaskTracker } from "./tracker/task-tracker.ts";
export { makeCall, TrackerDriver, type TrackerDriverOptions } from "./tracker/tracker-driver.ts";
export { type Allocation, OfferPool, ResourceRequest } from "./tracker/offer-pool.ts";
export { zoneOf } from "./tracker/spread/known-agents.ts";
export type * from "./tracker/types.ts";
export { OperatorClient, type OperationFilter, type OperatorOptions, type ReadOptions, type Succession, type TaskFilter } from "./operator/operator.ts";
export type { EventOptions, OperatorNews } from "./operator/operator-events.ts";
export type { CredentialList, CredentialView, RevokeOptions } from "./operator/credentials.ts";
export { timeWindowOf, type DrainOptions, type Machine, type Maintenance, type MaintenanceWindow, type TimeWindow } from "./operator/maintenance.ts";
export type { AgentMaintenance, ScheduledMachine } from "../wire/gen/mesarch/v1/maintenance.ts";
export type { LogOptions, LogPart } from "./operator/logs.ts";
export { MasterOrigins, type MasterOriginsOptions } from "./delegation/master-origins.ts";
export { forOwner, type Owner } from "./delegation/owner.ts";
export type { Project } from "../core/model/access/caller.ts";
export { Users, type LaunchRequest, type OwnedTarget, type User, type UserAction, type UserCredentials, type UsersOptions } from "./delegation/users.ts";
export { serveApi, type ApiRequest, type ApiResponse, type ApiServer, type ApiServerOptions } from "./delegation/api-server.ts";
export { ApiClient, type ApiCall, type ApiClientOptions, type ApiReply } from "./delegation/api-client.ts";
export { LeaderTracker, type Leader, type LeaderTrackerOptions } from "./discovery/leader.ts";
export { DEFAULT_MASTER_PORT, parseMasters } from "./discovery/masters.ts";

export { errorTable, FrameworkFailedOverError, FrameworkRemovedError, MesarchError } from "./errors.ts";
export type { ErrorCode } from "./errors.ts";
export type { Epoch } from "../util/base/epoch.ts";

// For frameworks that keep their decisions in a state machine.
export { type Clock, systemClock } from "../util/async/clock.ts";

// The messages of the Mesos v1 API, for what the plain options do not cover.
export { Offer_Operation_Type, TaskState, Value_Type } from "../wire/gen/mesos/v1/mesos.ts";
export {
  CheckInfo_Type,
  ContainerInfo_DockerInfo_Network,
  ContainerInfo_Type,
  DiscoveryInfo_Visibility,
  Environment_Variable_Type,
  HealthCheck_Type,
  Image_Type,
  NetworkInfo_Protocol,
  Resource_DiskInfo_Source_Type,
  Resource_ReservationInfo_Type,
  Secret_Type,
  TaskStatus_Arrival,
  TaskStatus_Reason,
  Volume_Mode,
  Volume_Source_Type,
} from "../wire/gen/mesos/v1/mesos.ts";
export type { InverseOffer, Offer, Offer_Operation, OperationStatus, Resource, TaskInfo, TaskStatus } from "../wire/gen/mesos/v1/mesos.ts";
export type { AgentView, FrameworkView, LeadershipDetails, LeadershipDetails as LeaderRecord, MasterView, OfferExplanation, RegistryRow, Status, TaskView } from "../wire/gen/mesarch/v1/operator.ts";
export type { OperationView } from "../wire/gen/mesarch/v1/operations.ts";
export type { TaskFiles } from "./operator/agent-calls.ts";
export type { FileEntries, FileEntry } from "../wire/gen/mesarch/v1/agent_operator.ts";
export type { HostAccessView } from "../wire/gen/mesarch/v1/network.ts";
