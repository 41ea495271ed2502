/** The pages by the first part of their address. */
import type { Component } from "svelte";
import Cluster from "../pages/Cluster.svelte";
import Configuration from "../pages/Configuration.svelte";
import Fabric from "../pages/Fabric.svelte";
import Guests from "../pages/Guests.svelte";
import History from "../pages/History.svelte";
import Luns from "../pages/Luns.svelte";
import Nodes from "../pages/Nodes.svelte";
import Problems from "../pages/Problems.svelte";
import Report from "../pages/Report.svelte";
import Settings from "../pages/Settings.svelte";
import Search from "../pages/Search.svelte";
import Start from "../pages/Start.svelte";
import Storage from "../pages/Storage.svelte";
import { texts } from "./texts";

export interface Page {
  title: string;
  component: Component;
  /** The title of its own tab in the header. */
  tab?: string;
  /** The page whose tab it shares. */
  under?: string;
}

export const pages: Record<string, Page> = {
  cluster: { title: texts.nav.cluster, component: Cluster, tab: texts.nav.cluster },
  problems: { title: texts.problems.title, component: Problems, under: "cluster" },
  history: { title: texts.history.page, component: History, tab: texts.history.page },
  report: { title: texts.sanReport.title, component: Report, tab: texts.sanReport.title },
  fabric: { title: texts.nav.fabric, component: Fabric, tab: texts.nav.fabric },
  nodes: { title: texts.nav.nodes, component: Nodes, tab: texts.nav.nodes },
  luns: { title: texts.luns.title, component: Luns, tab: texts.nav.storage },
  guests: { title: texts.guests.title, component: Guests, under: "luns" },
  storage: { title: texts.detail.storages, component: Storage, under: "luns" },
  configuration: { title: texts.nav.configuration, component: Configuration, tab: texts.nav.configuration },
  settings: { title: texts.alerts.page, component: Settings, tab: texts.alerts.page },
  search: { title: texts.search.title, component: Search },
  start: { title: texts.start.title, component: Start },
};
