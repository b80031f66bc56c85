// Requests to `skein ui`, or to the manager that serves the page. Paths below /api are the daemon's.

const keyName = 'Skein-Key';

// ended says why there is no session; Libraries, whether the build has xterm and uPlot; Team, whether managers serve the page.
// PortRanks is the table of the Go package knownport. PublicAddress is the one through which skein ui reaches a node that advertises a private one.
export const session = {ended: '', Libraries: false, Team: false, Provider: '', PublicAddress: '', PortRanks: /** @type {Record<string, number>} */ ({})};
let logins = 0;

/**
 * The daemon's own words for these refusals advise a command, where the web UI has a button.
 * @type {Map<string, string>}
 */
const ownWords = new Map([
  ['stack-stopped', 'the app is stopped: first press "Start" on its page'],
  ['deploy-running', 'another deploy of this app is running: wait for its end, or open it under Deploys and press "Stop"'],
]);

// A logout in another tab ends this tab's session too, and so its drafts.
addEventListener('storage', ({key, newValue}) => key === keyName && newValue === null && sessionStorage.clear());

/**
 * A template that escapes its values: url`/api/services/${name}`.
 * @param {TemplateStringsArray} parts
 * @param {...(string | number)} values
 */
export const url = (parts, ...values) => String.raw({raw: parts}, ...values.map(encodeURIComponent));

/**
 * For links and WebSockets, which have no headers.
 * @param {string} path
 */
export const withKey = path => `${path}${path.includes('?') ? '&' : '?'}${keyName}=${localStorage.getItem(keyName)}`;

/**
 * Throws an error with the daemon's message, its status, and as its code one of package runtime/reason.
 * @param {string} method
 * @param {string} path
 * @param {object} [body]
 * @param {AbortSignal} [signal]
 */
export async function request(method, path, body, signal) {
  const content = body instanceof FormData || body instanceof Blob ? body : body && JSON.stringify(body);
  const login = logins;
  const send = () => fetch(path, {method, body: content, signal, headers: {[keyName]: localStorage.getItem(keyName)}});
  // Chromium drops its requests when the machine gets a network interface, as with each new container.
  const answer = await (method === 'GET' ? send().catch(send) : send()).catch(error => {
    throw new Error(error.name === 'TimeoutError' ? 'the daemon does not answer' : session.Team ? 'the cluster does not answer' : 'skein ui does not answer: is it still running?');
  });
  if (answer.ok) return answer;
  const {message, code} = await answer.json().catch(() => ({message: answer.status === 502 ? 'no manager answers' : answer.statusText || `status ${answer.status}`}));
  if (answer.status === 401 && login === logins) session.ended ||= message; // a late answer says nothing of the next session
  throw Object.assign(new Error(ownWords.get(code) ?? message), {status: answer.status, code});
}

/**
 * @template {string} Path
 * @template [Answer=unknown]
 * @param {Path} path
 * @param {AbortSignal} [signal]
 * @returns {Promise<AnswerTo<Path, Answer>>}
 */
export const get = async (path, signal) => (await request('GET', path, null, signal)).json();

/**
 * @template [Answer=unknown]
 * @param {string} path
 * @param {object} [body]
 * @returns {Promise<Answer>}
 */
export const post = async (path, body) => JSON.parse((await (await request('POST', path, body)).text()) || 'null');

/**
 * For what is sent back: a spec may have integers that a Number would round.
 * @template [Answer=unknown]
 * @param {string} path
 * @returns {Promise<Answer>}
 */
export const getExact = path => request('GET', path).then(answer => exact(answer));

/**
 * @template [Answer=unknown]
 * @param {Response} answer
 * @returns {Promise<Answer>}
 */
export async function exact(answer) {
  return /** @type {Answer} */ (JSON.parse(await answer.text(), (name, value, context) => {
    if (!Number.isInteger(value) || Number.isSafeInteger(value)) return value;
    if (!JSON.rawJSON) throw new Error(`this browser would round the value of ${name}: use a newer one, or the command line`);
    return JSON.rawJSON(context.source);
  }));
}

/**
 * proof is a link's {Token}, or the provider's {Code, State} or {refusal}. Without a good one an earlier session may still hold.
 * Returns why the proof was refused.
 * @param {Proof | null} proof
 */
export async function logIn(proof) {
  let refusal = proof?.refusal;
  let ended = '';
  try {
    Object.assign(session, await get('/login'));
    if (proof && !refusal) {
      /** @type {Promise<{Key: string}>} */
      const login = post('/login', proof);
      await login.then(({Key}) => localStorage.setItem(keyName, Key), error => (refusal = error.message));
    }
    Object.assign(session, await get('/session'));
  } catch (error) {
    ended = refusal ?? error.message;
  }
  logins++;
  session.ended = ended;
  return refusal;
}

export async function logOut() {
  /** @type {RequestError | undefined} */
  let failure;
  await post('/logout').catch(error => (failure = error));
  localStorage.removeItem(keyName);
  sessionStorage.clear(); // It has the editor's drafts.
  session.ended = failure && failure.status !== 401 ? 'you have logged out of this browser, but the session could not be revoked' : 'you have logged out';
}

/**
 * Opens a WebSocket. ended resolves to its error, or to '' at a clean end.
 * @param {string} path
 * @param {AbortSignal} signal
 * @param {(bytes: Uint8Array) => void} onBytes
 * @returns {{socket: WebSocket, ended: Promise<string>}}
 */
export function connect(path, signal, onBytes) {
  const socket = new WebSocket(location.origin.replace('http', 'ws') + withKey(path));
  const close = () => socket.close();
  let error = 'the connection was lost';
  socket.binaryType = 'arraybuffer';
  socket.onmessage = ({data}) => (typeof data === 'string' ? (error = data) : onBytes(new Uint8Array(data)));
  signal.addEventListener('abort', close);
  const ended = new Promise(resolve => (socket.onclose = () => resolve(error))).finally(() => signal.removeEventListener('abort', close));
  return {socket, ended};
}

const maxLine = 1 << 20;

/**
 * Returns a function that takes bytes in any pieces and calls onLine for each line.
 * @param {(line: string) => void} onLine
 * @returns {(bytes: Uint8Array) => void}
 */
export function byLine(onLine) {
  const decoder = new TextDecoder();
  let rest = '';
  return bytes => {
    const lines = (rest + decoder.decode(bytes, {stream: true})).split('\n');
    rest = lines.at(-1).length < maxLine ? lines.pop() : '';
    for (const line of lines) onLine(line);
  };
}

/**
 * Reads the messages of a pull or a build, and throws the error among them.
 * @param {Response} answer
 * @param {(message: jsonstream.Message) => void} onMessage
 */
export async function readProgress(answer, onMessage) {
  const reader = answer.body.getReader();
  const take = byLine(line => {
    const message = JSON.parse(line);
    if (message.errorDetail) throw new Error(message.errorDetail.message);
    onMessage(message);
  });
  for (let piece; !(piece = await reader.read()).done; ) take(piece.value);
}
