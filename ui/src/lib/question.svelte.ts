/** A slow request to all nodes: the last result, a later error, and whether it runs. */
export class Question<T> {
  found = $state.raw<T | null>(null);
  why = $state("");
  asking = $state(false);
  #isDue = false;
  readonly #answer: () => Promise<T>;

  constructor(answer: () => Promise<T>) {
    this.#answer = answer;
  }

  ask = async (): Promise<void> => {
    this.asking = true;
    try {
      [this.found, this.why] = [await this.#answer(), ""];
    } catch (error) {
      this.why = error instanceof Error ? error.message : String(error);
    } finally {
      this.asking = false;
    }
  };

  /** Ask now, or after the running request, so that an older answer cannot replace a newer one. */
  renew = async (): Promise<void> => {
    this.#isDue = true;
    while (this.#isDue && !this.asking) {
      this.#isDue = false;
      await this.ask();
    }
  };

  /** Drop a renewal that waits. It would read the properties of a component that is gone. */
  stop = (): void => {
    this.#isDue = false;
  };
}
