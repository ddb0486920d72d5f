/** Thrown when records cannot be read. Catch this where the cause makes no difference. */
export abstract class UnreadableRecords extends Error {}

/** The records are not what was written, or are missing where they should be. Only this is ever reported as a loss. */
export class DamagedRecords extends UnreadableRecords {
  override name = 'DamagedRecords'
}

/**
 * The records cannot be read now, and may well be sound: a bucket or a peer does not answer, the log has changed meanwhile, or
 * the system is short of something. The message has the cause.
 */
export class UnavailableRecords extends UnreadableRecords {
  override name = 'UnavailableRecords'
}
