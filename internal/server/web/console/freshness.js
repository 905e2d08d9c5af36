// The notice that the figures on the page are old. It stays in view wherever the page is scrolled to.
import { $, el, show } from "./dom.js";
import { moment } from "./format.js";

const patienceMs = 5000; // a server that hangs fails a request only much later

const sources = new Set();

// A Source is a part of the page that shows the server's present figures.
export class Source {
  #readAt; // Unix ms, or undefined until there are figures
  #isFailing = false;

  constructor() {
    sources.add(this);
  }

  // oldSince is the time of the figures if they cannot be renewed, and otherwise undefined.
  get oldSince() {
    return this.#isFailing ? this.#readAt : undefined;
  }

  // watch returns the result of a request for new figures.
  async watch(request) {
    const timer = setTimeout(() => this.#note(true), patienceMs);
    try {
      const result = await request;
      this.#readAt = Date.now();
      this.#note(false);
      return result;
    } catch (error) {
      this.#note(true);
      throw error;
    } finally {
      clearTimeout(timer);
    }
  }

  #note(isFailing) {
    this.#isFailing = isFailing;
    const times = [...sources].map(({ oldSince }) => oldSince).filter(Boolean);
    const isOld = document.body.classList.toggle("is-old", times.length > 0);
    // moment rounds, and the figures must not seem to be from the future.
    show($("old"), isOld && el("p", {}, el("b", {}, "The figures on this page are old."), ` The server last sent them on ${moment(Math.min(...times) - 30000)}.`));
  }
}
