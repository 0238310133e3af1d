/**
 * pause waits, and goes on waiting while the tab is hidden, since a hidden tab gets no frames.
 * @param {number} ms
 */
export const pause = (ms) => new Promise((wake) => setTimeout(() => requestAnimationFrame(wake), ms));

// typingMs is the pause after a key before the node is asked, so that a word is one request.
export const typingMs = 120;
