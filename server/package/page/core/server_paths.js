// ServerPaths: keeps servers apart that differ only in their path, as behind one proxy.
// The official client identifies a server by host and port. So it gets one URL for each of those, and the paths take turns.

/** Splits an address into the part before its path, and the rest. @param {string} url */
function split(url) {
  const [, origin, path] = /** @type {RegExpExecArray} */ (/^((?:[^/?]*\/\/)?[^/?]*)(.*)/s.exec(url));
  return { origin, path };
}

/** One text for all spellings of a host and port. @param {string} url */
function hostOf(url) {
  const { origin } = split(url), isPlain = /^(ws|http|nats):/i.test(origin);
  return origin.toLowerCase().replace(/^.*\/\//, "").replace(/(?<!:\d+)$/, isPlain ? ":80" : ":443");
}

export class ServerPaths {
  /** @type {string[]} */ servers = [];  // for the client
  /** @type {Map<string, string[]>} */ #paths = new Map();  // by host; the first one is next

  /** @param {string[]} urls @param {boolean} isRandom The order of each host's paths. */
  constructor(urls, isRandom) {
    for (const url of urls) {
      const host = hostOf(url), paths = this.#paths.get(host) ?? [];
      if (paths.length === 0) this.servers.push(url);
      paths.splice(isRandom ? Math.floor(Math.random() * (paths.length + 1)) : paths.length, 0, split(url).path);
      this.#paths.set(host, paths);
    }
  }

  /** The URLs that a server of the client stands for. @param {string} url As the client spells it. */
  urlsOf(url) {
    const paths = this.#paths.get(hostOf(url)) ?? [];
    return paths.length > 1 ? paths.map((path) => split(url).origin + path) : [url];
  }

  /** The URL for an attempt to reach a server of the client. @param {string} url @param {string} [preferred] */
  next(url, preferred) {
    const urls = this.urlsOf(url), index = Math.max(urls.indexOf(preferred ?? ""), 0), paths = this.#paths.get(hostOf(url));
    paths?.push(...paths.splice(0, index + 1));
    return urls[index];
  }
}
