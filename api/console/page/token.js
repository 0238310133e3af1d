// The token is in sessionStorage, which ends with the tab. If the user has chosen to stay signed in, it is in
// localStorage instead, which all tabs share. No tab keeps a copy of that one, so removing it signs all of them out.
const key = "headcount-token " + location.pathname;

// A tab can miss the news of a sign-out, because it shows another site or is closed and restored. So localStorage has the
// time of the last sign-out, a tab notes that time beside its own token, and the token counts only while the two agree.
const signOutKey = "headcount-signed-out " + location.pathname;

const lastSignOut = () => localStorage.getItem(signOutKey) ?? "";

function forgetOwn() {
  sessionStorage.removeItem(key);
  sessionStorage.removeItem(signOutKey);
}

let refused = false;

export const token = {
  get() {
    if ((sessionStorage.getItem(signOutKey) ?? "") !== lastSignOut()) forgetOwn();
    return sessionStorage.getItem(key) ?? localStorage.getItem(key) ?? "";
  },

  /** @param {string} value is kept for this tab */
  set(value) {
    refused = false;
    sessionStorage.setItem(key, value);
    sessionStorage.setItem(signOutKey, lastSignOut());
  },

  /** remember hands this tab's token to all tabs, present and future. */
  remember() {
    localStorage.setItem(key, token.get());
    forgetOwn();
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
    forgetOwn();
    localStorage.removeItem(key);
    localStorage.setItem(signOutKey, `${Date.now()}`);
  },
};
