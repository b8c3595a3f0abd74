// Asks the proxy. A Feed asks one question again and again, and keeps the last answer.

const TIMEOUT_MS = 5000;
const HIDDEN_PERIOD_MS = 15000;

/** The token stays in this tab, and goes only to the routes that need it. */
export const token = {
  get: () => sessionStorage.getItem('token'),
  set: text => sessionStorage.setItem('token', text),
  forget: () => sessionStorage.removeItem('token'),
};

/** Returns the JSON of the answer. Throws an Error with words for the reader, and with `status` if
    the proxy has answered. A `body` makes the request a POST. */
export async function ask(path, {body, secret} = {}) {
  let response;
  let text;
  try {
    response = await fetch(`api/v1/${path}`, {
      method: body ? 'POST' : 'GET',
      body: body && JSON.stringify(body),
      headers: secret ? {Authorization: `Bearer ${secret}`} : {},
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    text = await response.text();
  } catch (error) {
    const isLate = error.name === 'TimeoutError' || error.name === 'AbortError';
    throw new Error(isLate ? `no answer within ${TIMEOUT_MS / 1000} s` : 'no connection');
  }
  const json = response.headers.get('content-type') === 'application/json' && JSON.parse(text);
  if (response.ok && json) return json;
  const why = json.text ?? text.trim().slice(0, 200);
  throw Object.assign(new Error(why || `status ${response.status}`), {status: response.status});
}

export class Feed {
  value = null;    // the last answer
  problem = null;  // why the last question failed
  heardMs = 0;     // when the last answer came
  #question;
  #periodMs;
  #timer;
  #isAsking = false;
  #isWanted = false;

  /** `question` gets the last answer, and returns a promise of the next one. */
  constructor(periodMs, question) {
    this.#periodMs = periodMs;
    this.#question = question;
    document.addEventListener('visibilitychange', () => document.hidden || this.refresh());
  }

  /** Asks now, or as soon as the open question has ended. */
  async refresh() {
    this.#isWanted = this.#isAsking;
    if (this.#isAsking) return;
    this.#isAsking = true;
    clearTimeout(this.#timer);
    const began = performance.now();
    try {
      this.value = await this.#question(this.value);
      this.problem = null;
      this.heardMs = Date.now();
    } catch (error) {
      this.problem = error.message;
    }
    this.#isAsking = false;
    // A proxy that is slow to answer is asked less often.
    const rest = Math.min(3 * (performance.now() - began), TIMEOUT_MS);
    const pause = document.hidden ? HIDDEN_PERIOD_MS : Math.max(this.#periodMs, rest);
    this.#timer = setTimeout(() => this.refresh(), this.#isWanted ? 0 : pause);
    dispatchEvent(new Event('redraw'));
  }
}
