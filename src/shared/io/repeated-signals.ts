/** A SIGINT that follows the first signal within this time is the same key press. */
const SAME_PRESS_MS = 500

/**
 * Returns a listener for signals that stop a process: the first calls `stop`, and a later one `giveUp`. One Ctrl-C may arrive several
 * times, because the terminal sends it to every process, and npm and the launcher pass it on as well.
 */
export function stopThenGiveUp(
  stop: () => void,
  giveUp: () => void,
  now = (): number => performance.now(),
): (signal?: string) => void {
  let firstAt: number | null = null
  return signal => {
    if (firstAt === null) {
      firstAt = now()
      stop()
    } else if (signal !== 'SIGINT' || now() - firstAt > SAME_PRESS_MS) giveUp()
  }
}
