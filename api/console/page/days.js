// Days in the user's time zone, as a date field has them: 2027-01-31.

export const lastDay = "9998-12-31";

/** @param {number} days from today */
export function dayIn(days) {
  const today = new Date();
  return new Date(Date.UTC(today.getFullYear(), today.getMonth(), today.getDate() + days)).toISOString().slice(0, 10);
}

/**
 * endAhead returns the end of a day in seconds since 1970, if that is still to come.
 * @param {string} day
 */
export function endAhead(day) {
  const end = new Date(day + "T24:00");
  return end > new Date() ? end.getTime() / 1000 : undefined;
}

/** @param {string} day */
export const dayName = (day) => new Date(day + "T12:00").toLocaleDateString([], { dateStyle: "medium" });
