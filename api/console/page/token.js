// The token is in sessionStorage, which ends with the tab. If the user has chosen to stay signed in, it is in
// localStorage instead, which all tabs share. No tab keeps a copy of that one, so removing it signs all of them out.
const key = "headcount-token " + location.pathname;

// signOuts also reaches the tabs that have a token of their own.
const signOuts = new BroadcastChannel(key);

let refused = false;

export const token = {
  get: () => sessionStorage.getItem(key) ?? localStorage.getItem(key) ?? "",

  /** @param {string} value is kept for this tab */
  set(value) {
    refused = false;
    sessionStorage.setItem(key, value);
  },

  /** remember hands this tab's token to all tabs, present and future. */
  remember() {
    localStorage.setItem(key, token.get());
    sessionStorage.removeItem(key);
  },

  /** @param {string} value is forgotten, unless another token has replaced it meanwhile */
  refuse(value) {
    if (value === token.get()) refused = true;
    for (const storage of [sessionStorage, localStorage]) if (storage.getItem(key) === value) storage.removeItem(key);
  },

  /** wasRefused reports whether this tab has lost its token because a node did not accept it. */
  wasRefused: () => refused,

  /** signOut forgets the tokens of all tabs. */
  signOut() {
    refused = false;
    sessionStorage.removeItem(key);
    localStorage.removeItem(key);
    signOuts.postMessage("signed out");
  },

  /** @param {() => void} changed is called when another tab has changed the token that this tab uses */
  onChangeElsewhere(changed) {
    addEventListener("storage", (event) => {
      const isShared = event.storageArea === localStorage && (event.key === key || event.key === null);
      if (isShared && sessionStorage.getItem(key) === null) changed();
    });
    signOuts.onmessage = () => {
      if (sessionStorage.getItem(key) === null) return;
      sessionStorage.removeItem(key);
      changed();
    };
  },
};
