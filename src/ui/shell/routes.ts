/** The pages, and the navigation that leads to them. */
import type { ComponentType } from "preact";
import type { IconName } from "../components/icon.tsx";
import { AgentsPage } from "../pages/agents/agent-list.tsx";
import { AgentPage } from "../pages/agents/agent-page.tsx";
import { JobsPage } from "../pages/cron/job-list.tsx";
import { JobPage } from "../pages/cron/job-page.tsx";
import { DrillsPage } from "../pages/drills/drills-page.tsx";
import { FrameworksPage } from "../pages/frameworks/framework-list.tsx";
import { FrameworkPage } from "../pages/frameworks/framework-page.tsx";
import { HistoryPage } from "../pages/history/history-page.tsx";
import { LeadershipPage } from "../pages/leadership/leadership-page.tsx";
import { MaintenancePage } from "../pages/maintenance/maintenance-page.tsx";
import { Overview } from "../pages/overview/overview.tsx";
import { ReservationsPage } from "../pages/reservations/reservations-page.tsx";
import { RolesPage } from "../pages/roles/roles-page.tsx";
import { SecretsPage } from "../pages/services/secrets-page.tsx";
import { ServicesPage } from "../pages/services/service-list.tsx";
import { ServicePage } from "../pages/services/service-page.tsx";
import { TaskPage } from "../pages/task/task-page.tsx";
import { TasksPage } from "../pages/tasks/task-list.tsx";

/** Paths are below /ui. A page receives the parameters of its path as properties; `:id+` also matches slashes. */
export const routes: Readonly<Record<string, ComponentType<any>>> = {
  "/": Overview,
  "/agents": AgentsPage,
  "/agents/:id": AgentPage,
  "/frameworks": FrameworksPage,
  "/frameworks/:id": FrameworkPage,
  "/roles": RolesPage,
  "/reservations": ReservationsPage,
  "/maintenance": MaintenancePage,
  "/leadership": LeadershipPage,
  "/drills": DrillsPage,
  "/history": HistoryPage,
  "/tasks": TasksPage,
  "/tasks/:id": TaskPage,
  "/services": ServicesPage,
  "/services/:id+": ServicePage,
  "/secrets": SecretsPage,
  "/cron": JobsPage,
  "/cron/:name": JobPage,
};

export interface NavigationItem {
  readonly title: string;
  readonly path: string;
  readonly icon: IconName;
  /** Pressing "g" and then this key opens the page. */
  readonly key: string;
}

export const navigation: readonly { readonly heading?: string; readonly items: readonly NavigationItem[] }[] = [
  { items: [{ title: "Overview", path: "/", icon: "overview", key: "o" }] },
  {
    heading: "Workloads",
    items: [
      { title: "Services", path: "/services", icon: "service", key: "s" },
      { title: "Cron", path: "/cron", icon: "clock", key: "c" },
      { title: "Secrets", path: "/secrets", icon: "lock", key: "e" },
      { title: "Tasks", path: "/tasks", icon: "task", key: "t" },
      { title: "Frameworks", path: "/frameworks", icon: "framework", key: "f" },
      { title: "History", path: "/history", icon: "history", key: "h" },
    ],
  },
  {
    heading: "Resources",
    items: [
      { title: "Agents", path: "/agents", icon: "agent", key: "a" },
      { title: "Roles and quota", path: "/roles", icon: "role", key: "r" },
      { title: "Reservations", path: "/reservations", icon: "volume", key: "v" },
      { title: "Maintenance", path: "/maintenance", icon: "calendar", key: "m" },
    ],
  },
  {
    heading: "Availability",
    items: [
      { title: "Leadership", path: "/leadership", icon: "leader", key: "l" },
      { title: "Drills", path: "/drills", icon: "drill", key: "d" },
    ],
  },
];
