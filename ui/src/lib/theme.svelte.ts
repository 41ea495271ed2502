/** The light or dark theme: the system's, or a choice that a cookie stores. */
import { remember, remembered } from "./cookie";

export type Theme = "system" | "light" | "dark";
const NEXT: Record<Theme, Theme> = { system: "light", light: "dark", dark: "system" };

class Choice {
  theme = $state<Theme>(Object.values(NEXT).find((each) => each === remembered("theme")) ?? "system");

  constructor() {
    this.#apply();
  }

  next(): void {
    this.theme = NEXT[this.theme];
    remember("theme", this.theme);
    this.#apply();
  }

  #apply(): void {
    if (this.theme === "system") delete document.documentElement.dataset["theme"];
    else document.documentElement.dataset["theme"] = this.theme;
  }
}

export const choice = new Choice();
