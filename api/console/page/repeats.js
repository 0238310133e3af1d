// A double-click, or Enter held down, presses a button once. A second press would save a second file, or hit what the first has put
// in that place: the next title's remove button, or the answer to a question.

// Buttons that step through something are pressed in quick succession on purpose.
const steppers = ":is(.pager, .zoom, th) button";

/** @param {Event} event */
function ignore(event) {
  if (!(event.target instanceof Element) || !event.target.closest(`button:not(${steppers})`)) return;
  event.preventDefault();
  event.stopPropagation();
}

addEventListener("click", (event) => event.detail > 1 && ignore(event), { capture: true });
addEventListener("keydown", (event) => event.repeat && event.key === "Enter" && ignore(event), { capture: true });
