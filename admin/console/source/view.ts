// Code generated from admin/view by `go generate ./admin/console`. DO NOT EDIT.
export const PathUsers = "/api/v1/users";
export const PathACLs = "/api/v1/acls";
export const PathACLCheck = "/api/v1/acls/check";
export const PathQuotas = "/api/v1/quotas";
export const PathDenials = "/api/v1/denials";

export type Users = {
  page: Page;
  users: User[];
  alter: Action;
};

export type User = {
  name: string;
  mechanisms: string[];
  super: boolean;
};

export type UserChange = {
  password: string;
  mechanisms?: string[];
};

export type ACLs = {
  page: Page;
  acls: ACL[];
  authorizer: boolean;
  super_users: string[];
  alter: Action;
};

export type ACL = {
  principal: string;
  host: string;
  permission: string;
  operation: string;
  resource_type: string;
  pattern: string;
  resource: string;
};

export type ACLChange = {
  acls: ACL[];
};

export type ACLDecision = {
  allowed: boolean;
  reason: string;
  rule: (ACL | null);
};

export type Quotas = {
  page: Page;
  quotas: QuotaUse[];
  silent: number[];
  alter: Action;
};

export type Quota = {
  user?: string;
  client_id?: string;
  ip?: string;
  key: string;
  value: number;
};

export type QuotaUse = {
  quota: Quota;
  use: number;
};

export type Denials = {
  denials: Denial[];
  silent: number[];
};

export type Denial = {
  at: number;
  times: number;
  broker: number;
  principal: string;
  host: string;
  operation: string;
  resource_type: string;
  resource: string;
  api: string;
  reason: string;
};
export const PathAttachments = "/api/v1/attachments";
export const AttachmentFollowing = "following";
export const AttachmentFailing = "failing";
export const AttachmentOutdated = "upgrade_needed";
export const AttachmentUnknown = "unknown";

export type NewAttachment = {
  url: string;
  cluster?: string;
  pattern?: string;
  prefix?: string;
};

export type Attachments = {
  attachments: Attachment[];
  change: Action;
};

export type Attachment = {
  cluster: string;
  following: string;
  url: string;
  pattern: string;
  prefix: string;
  state: string;
  reason?: string;
  checkpoint_at: number;
  polled_at: number;
  topics: number;
  partitions: number;
  bytes: number;
  schemas: boolean;
  skipped: SkippedTopic[];
};

export type SkippedTopic = {
  topic: string;
  reason: string;
  conflict: boolean;
};

export type TopicSource = {
  cluster: string;
  topic: string;
};
export const PathCompaction = "/api/v1/compaction";

export type TopicCompaction = {
  topic: string;
  topic_id: string;
  partitions: PartitionCompaction[];
};

export type PartitionCompaction = {
  partition: number;
  unknown?: string;
  waiting: boolean;
  running: boolean;
  set_aside?: string;
  broken_off?: string;
  passes: number;
  last_pass_at: number;
  dirty_ratio: number;
  dirty_bytes: number;
  start_offset: number;
  end_offset: number;
  target_offset: number;
  bytes_to_read: number;
  bytes_read: number;
  bytes_written: number;
  records_read: number;
  records_kept: number;
};
export const PathErasures = "/api/v1/erasures";
export const ErasureDone = "done";

export type Erasures = {
  erasures: Erasure[];
};

export type ErasureOrder = {
  erasures: Erasure[];
  failures?: string[];
};

export type Erasure = {
  id: string;
  topic: string;
  state: string;
  principal: string;
  ordered_at: number;
  by_offset: boolean;
  terms?: string[];
  entries: number;
  records: number;
  objects: number;
  percent: number;
  waiting: string[];
  blocked: boolean;
  receipt: (ErasureReceipt | null);
  salt?: string;
  notes?: string[];
};

export type ErasureReceipt = {
  object: string;
  finished_at: number;
  input_digest: string;
  table: string;
  table_rows: number;
  brokers: ErasureConfirmation[];
  unreached: string[];
};

export type ErasureConfirmation = {
  broker: number;
  at: number;
};

export type ErasureEstimate = {
  topic: string;
  by_offset: boolean;
  terms?: string[];
  entries: number;
  unmatched: number;
  records: number;
  objects: number;
  bytes: number;
  notes: string[];
  obstacles: string[];
  refusal?: string;
  undecodable?: number;
  undecodable_records?: UndecodableRecord[];
};

export type UndecodableRecord = {
  partition: number;
  offset: number;
  reason: string;
};

export type ErasureEstimates = {
  estimates: ErasureEstimate[];
  unmatched: number;
};
export const PathGroups = "/api/v1/groups";

export type Groups = {
  page: Page;
  groups: GroupRow[];
  silent: number[];
  positions: number;
};

export type GroupRow = {
  name: string;
  state: string;
  type: string;
  members: number;
  topics: number;
  lag: string;
  lag_seconds: number;
  at_least: boolean;
};

export type Group = {
  summary: GroupRow;
  share?: (ShareGroup | null);
  coordinator: number;
  assignor: string;
  members: GroupMember[];
  partitions: GroupPartition[];
  silent: number[];
  actions: GroupActions;
  lag_at_least: boolean;
  streams?: (StreamsGroup | null);
};

export type GroupActions = {
  reset: Action;
  delete_offsets: Action;
  delete: Action;
};

export type GroupMember = {
  id: string;
  instance_id: string;
  client_id: string;
  host: string;
  partitions: number;
};

export type GroupPartition = {
  topic: string;
  partition: number;
  committed: string;
  start: string;
  end: string;
  lag: string;
  lag_seconds: number;
  at_least: boolean;
  member: string;
};

export type ResetPlan = {
  partitions: PlannedOffset[];
  reset: Action;
};

export type PlannedOffset = {
  topic: string;
  partition: number;
  committed: string;
  offset: string;
  lag: string;
  note: string;
};

export type Reset = {
  partitions: PlannedOffset[];
};
export const PathHealth = "/api/v1/health";
export const Critical = "critical";
export const Warning = "warning";
export const Notice = "notice";
export const OK = "ok";

export type Health = {
  status: string;
  summary: string;
  node: number;
  checked_at: number;
  brokers: number;
  brokers_answering: number;
  topics: number;
  partitions: number;
  findings: HealthFinding[];
  risk?: (Risk | null);
};

export type HealthFinding = {
  check: string;
  severity: string;
  what: string;
  advice: string;
  count: number;
  brokers: number[];
  topics: string[];
  groups: string[];
};

export type HistogramUpdate = {
  start: number;
  step_ms: number;
  counts: number[];
  untimed: number;
  estimated: boolean;
  progress: SearchProgress;
  where?: (WhereSummary | null);
  notes?: string[];
  end?: string;
  error?: string;
};
export const PathHistory = "/api/v1/history";

export type History = {
  page: Page;
  topics: HistoryRow[];
  untiered: number;
  total: HistoryUse;
  prices: (Prices | null);
  requests: StoreRequests;
  bill?: (Bill | null);
  verified_at: number;
  silent: number[];
  actions: HistoryActions;
  risk: (Risk | null);
};

export type HistoryActions = {
  seal: Action;
  verify: Action;
};

export type Prices = {
  currency: string;
  gb_month: number;
  writes: number;
  reads: number;
};

export type Bill = {
  total: number;
  storage: number;
  requests: number;
  minimum_time: number;
  bytes: number;
  writes: number;
  reads: number;
};

export type StoreRequests = {
  writes: number;
  reads: number;
  cost: number;
  early?: boolean;
};

export type HistoryUse = {
  remote_bytes: number;
  plain_bytes: number;
  local_bytes: number;
  upload_lag_bytes: number;
  objects: number;
  uploads: number;
  cost: number;
  index_bytes?: number;
};

export type HistoryRow = {
  name: string;
  use: HistoryUse;
  oldest: number;
  local_from: number;
  remote_until: number;
  newest: number;
  at_risk_ms: number;
  state: string;
  pins: number;
  verified_at: number;
  findings: number;
};

export type TopicHistory = {
  summary: HistoryRow;
  retention_ms: string;
  months: HistoryMonth[];
  savings: Saving[];
  prices: (Prices | null);
  silent: number[];
  actions: HistoryActions;
  pin: Action;
  estimated: boolean;
};

export type HistoryMonth = {
  month: string;
  objects: number;
  bytes: number;
  plain_bytes: number;
  cost: number;
};

export type Saving = {
  retention_ms: string;
  objects: number;
  bytes: number;
  cost: number;
};
export const PathLinks = "/api/v1/links";
export const LinkCopying = "copying";
export const LinkFollowing = "following";
export const LinkPromoting = "promoting";
export const LinkOpen = "open";
export const LinkPaused = "paused";
export const LinkWaiting = "waiting";
export const LinkStopped = "stopped";
export const LinkUnknown = "unknown";
export const LinkGroupAtSource = "source";
export const LinkGroupHere = "here";
export const LinkGroupOnBoth = "both";
export const LinkGap = "gap";
export const LinkTruncated = "truncated";
export const LinkCompacted = "compacted";
export const LinkCopiedAgain = "copied_again";
export const LinkError = "error";
export const LinkWarning = "warning";
export const LinkInfo = "info";
export const LinkUserAdded = "added";
export const LinkUserReplaced = "replaced";
export const LinkUserDeleted = "deleted";
export const LinkUserUnchanged = "unchanged";
export const LinkUserSkipped = "skipped";

export type LinkOptions = {
  from: string[];
  topics?: string;
  exclude?: string;
  groups?: string;
  acls?: boolean;
  quotas?: boolean;
  keep?: boolean;
  chain?: boolean;
  rate?: number;
};

export type Links = {
  links: Link[];
  change: Action;
};

export type Link = {
  name: string;
  source: string;
  options: LinkOptions;
  deleted?: boolean;
  state: string;
  summary: string;
  reason?: string;
  progress: LinkProgress;
  contact_at: number;
  throttled_ms: number;
  topics: LinkTopic[];
  skipped: LinkSkipped[];
  groups: LinkGroup[];
  transactions: LinkTransaction[];
  events: LinkEvent[];
  warnings: string[];
};

export type LinkProgress = {
  records_behind: number;
  seconds_behind: number;
  bytes_per_second: number;
  seconds_left: number;
};

export type LinkTopic = {
  topic: string;
  state: string;
  reason?: string;
  advice?: string;
  partitions: number;
  progress: LinkProgress;
  source_retention_ms: number;
  written_at_source: number;
};

export type LinkSkipped = {
  topic: string;
  reason: string;
  deliberate: boolean;
};

export type LinkGroup = {
  group: string;
  active: string;
  waits_for?: string[];
  seconds_behind?: number;
  held_by?: string[];
};

export type LinkTransaction = {
  topic: string;
  partition: number;
  producer_id: number;
  offset: number;
  written_at: number;
  outcome?: string;
};

export type LinkEvent = {
  kind: string;
  topic: string;
  partition: number;
  start_offset: number;
  end_offset: number;
  at: number;
};

export type LinkChange = {
  topics?: string[];
  timeout_ms?: number;
  now?: boolean;
  copy_anew?: boolean;
  discard?: boolean;
};

export type LinkPromotion = {
  topics: string[];
  missing: LinkRange[];
  transactions: LinkTransaction[];
  warnings: string[];
};

export type LinkRange = {
  topic: string;
  partition: number;
  start_offset: number;
  end_offset: number;
};

export type LinkCheck = {
  source: string;
  version: string;
  brokers: number;
  topics: number;
  partitions: number;
  groups: number;
  records: number;
  bytes: number;
  findings: LinkFinding[];
};

export type LinkFinding = {
  severity: string;
  code: string;
  message: string;
  advice?: string;
  names: string[];
  count: number;
};

export type LinkUsers = {
  credentials: LinkCredential[];
  replace?: boolean;
};

export type LinkCredential = {
  user: string;
  mechanism: string;
  iterations: number;
  salt: string;
  stored_key: string;
  server_key: string;
};

export type LinkUserResults = {
  users: LinkUserResult[];
};

export type LinkUserResult = {
  user: string;
  mechanism: string;
  result: string;
};
export const PathMessages = "/api/v1/messages";

export type MessagesUpdate = {
  messages: Message[];
  progress: SearchProgress;
  notes?: string[];
  where?: (WhereSummary | null);
  command?: string;
  cursor?: string;
  end?: string;
  error?: string;
};

export type DownloadSummary = {
  records: number;
  notes?: string[];
  where?: (WhereSummary | null);
  end: string;
  error?: string;
};

export type WhereSummary = {
  records: number;
  missing: number;
  type_errors: number;
  undecodable: number;
  problems: string[];
};
export const EndDone = "done";
export const EndLimit = "limit";
export const EndBudget = "budget";
export const EndError = "error";

export type SearchProgress = {
  offsets: number;
  total_offsets: number;
  bytes: number;
  total_bytes: number;
  bytes_per_second: number;
  found: number;
  skipped: number;
  at: number;
};

export type Message = {
  partition: number;
  offset: string;
  timestamp: number;
  timestamp_type: string;
  marker?: string;
  gap: number;
  key: Content;
  value: Content;
  headers: MessageHeader[];
  header_count: number;
  compression: string;
  producer_id: string;
  transactional: boolean;
  fields?: Content[];
};

export type MessageHeader = {
  key: Content;
  value: Content;
};

export type Content = {
  format: string;
  text: string;
  bytes: number;
  cut: boolean;
  schema_id?: number;
  note?: string;
  schema_guid?: string;
};
export const FormatNull = "null";
export const FormatMissing = "missing";
export const FormatText = "text";
export const FormatJSON = "json";
export const FormatHex = "hex";
export const FormatAvro = "avro";
export const FormatProtobuf = "protobuf";
export const FormatJSONSchema = "json_schema";

export type NewMessage = {
  partition?: (number | null);
  key: (string | null);
  value: (string | null);
  headers?: NewHeader[];
  key_encoding?: string;
  value_encoding?: string;
};

export type NewHeader = {
  key: string;
  value: (string | null);
};

export type Produced = {
  partition: number;
  offset: string;
};

export type Replay = {
  to: string;
  preview?: boolean;
  create?: boolean;
  range?: string;
  records_per_second?: number;
  keep_partitions?: boolean;
  keep_timestamps?: boolean;
  force?: boolean;
};

export type ReplayUpdate = {
  progress: SearchProgress;
  records: number;
  bytes: number;
  notes?: string[];
  range?: string;
  end?: string;
  error?: string;
};
export const PathNode = "/api/v1/node";

export type NodeInfo = {
  id: number;
  cluster_id: string;
  version: string;
  revision: string;
  go: string;
  platform: string;
  cpus: number;
  settings: NodeSetting[];
};

export type NodeSetting = {
  name: string;
  value: (string | null);
  source: string;
};

export type NodeProfiles = {
  goroutines: string;
  heap: string;
};
export const PathOverview = "/api/v1/overview";

export type Overview = {
  cluster_id: string;
  topics: number;
  partitions: number;
  brokers: OverviewBroker[];
  step_ms: number;
  traffic: TrafficSample[];
  silent: number[];
};

export type OverviewBroker = {
  id: number;
  rack: string;
  listeners: string[];
  controller: boolean;
  fenced: boolean;
  leaders: number;
  replicas: number;
  total_bytes: number;
  free_bytes: number;
};

export type TrafficSample = {
  at: number;
  records_in: number;
  bytes_in: number;
  bytes_out: number;
};
export const PathPack = "/api/v1/pack";

export type PackEstimate = {
  topic: string;
  objects: number;
  bytes: number;
  packed_bytes: number;
  read_bytes: number;
  cost: number;
  monthly_saving: number;
  currency: string;
  advice: (PackAdvice | null);
};

export type PackAdvice = {
  codec: string;
  setting: string;
  saving: number;
};

export type Packing = {
  topic: string;
  running: boolean;
  partitions: number;
  done: number;
  packed: number;
  bytes_before: number;
  bytes_after: number;
  no_gain: number;
  unreadable: number;
  waiting: string;
  error: string;
  silent: number[];
};
export const PathPins = "/api/v1/pins";

export type PinRequest = {
  topic: string;
  lease_ms?: number;
  partitions?: PinRange[];
};

export type PinRange = {
  partition: number;
  from?: number;
  to?: number;
};

export type Pin = {
  id: string;
  lease_ms: number;
  cluster_id: string;
  topic: string;
  topic_id: string;
  origins: string[];
  store?: string;
  partitions: PinPartition[];
  attached?: boolean;
  index?: string[];
};

export type PinPartition = {
  partition: number;
  log_start: number;
  high_watermark: number;
  last_stable_offset: number;
  start: number;
  end: number;
  items: string;
};

export type Pins = {
  pins: PinStatus[];
};

export type PinStatus = {
  id: string;
  topic: string;
  topic_id: string;
  lease_ms: number;
  partitions: PinRange[];
};
export const PathRestore = "/api/v1/restore";

export type RestorePreview = {
  checkpoints: RestoreCheckpoint[];
  impossible: string;
  command: string;
  lost: string;
  page: Page;
  topics: RestoreTopic[];
  group_page: Page;
  groups: RestoreGroup[];
  silent: number[];
  verified_at: number;
  damaged_objects: number;
  directory: boolean;
  read_at: number;
  unreadable: string;
  defects: RestoreDefect[];
  estimated: boolean;
  changelogs_ahead: RestoreChangelog[];
  point?: (RestorePoint | null);
  risk: (Risk | null);
};

export type RestorePoint = {
  at: number;
  exact: boolean;
  inexact: RestoreInexact[];
};

export type RestoreInexact = {
  topic: string;
  partition: number;
  reason: string;
};

export type RestoreDefect = {
  topic: string;
  partition: number;
  detail: string;
};

export type RestoreChangelog = {
  group: string;
  changelog_topics: string[];
  advice: string;
};

export type RestoreCheckpoint = {
  key: string;
  written_at: number;
  topics: number;
  used: boolean;
  damaged: string;
};

export type RestoreTopic = {
  name: string;
  fate: string;
  state: string;
  offsets: string;
  bytes: number;
  lost: string;
  lost_from: number;
  damaged_objects: number;
  unreadable: string;
};

export type RestoreGroup = {
  group: string;
  topic: string;
  partition: number;
  committed: string;
  restored: string;
  moved_back: boolean;
};

export type Risk = {
  state: string;
  reasons: RiskReason[];
  lost: string;
  age_ms: number;
  summary: string;
  unchecked_partitions: number;
  untiered_topics: number;
  uncovered_topics: number;
  backup: BackupStatus;
};

export type RiskReason = {
  kind: string;
  state: string;
  text: string;
  topics: string[];
};

export type BackupStatus = {
  enabled: boolean;
  interval_ms: number;
  complete_age_ms: number;
  objects: number;
  bytes: number;
};
export const PathSchemas = "/api/v1/schemas";

export type Subjects = {
  subjects: SchemaVersion[];
  page: Page;
};

export type SchemaVersion = {
  subject: string;
  version: number;
  id: number;
  type: string;
  deleted: boolean;
};

export type Subject = {
  topic?: string;
  compatibility: string;
  mode: string;
  versions: SchemaVersion[];
  schema: SchemaText;
  compared?: (SchemaText | null);
};

export type SchemaText = {
  version: number;
  guid: string;
  text: string;
  references: SchemaReference[];
};

export type SchemaReference = {
  name: string;
  subject: string;
  version: number;
};
export const PathScrub = "/api/v1/scrub";

export type Scrub = {
  brokers: BrokerScrub[];
};

export type BrokerScrub = {
  broker: number;
  error?: string;
  requested_at: number;
  running: boolean;
  bytes: number;
  checked_bytes: number;
  failed: number;
  findings: ScrubFinding[];
};

export type ScrubFinding = {
  topic: string;
  partition: number;
  base_offset: number;
  end_offset: number;
  detail: string;
};
export const PathSession = "/api/v1/session";
export const HeaderConsole = "X-Requested-With";

export type Login = {
  name?: string;
  password?: string;
  token?: string;
};

export type Session = {
  principal: string;
  by: string;
  needs_login: boolean;
  no_login: string;
  expires_at: number;
  read_only: string;
  authorizer: boolean;
  broker: number;
};

export type Action = {
  allowed: boolean;
  why?: string;
};

export type Page = {
  number: number;
  size: number;
  total: number;
};

export type Done = {
  done: string;
};

export type ShareGroup = {
  partitions: SharePartition[];
  held: number[];
};

export type SharePartition = {
  members: number;
  held: number;
  deliveries: number;
};
export const PathSizes = "/api/v1/sizes";

export type TopicSizes = {
  topics: TopicSize[];
};

export type TopicSize = {
  name: string;
  tiering: string;
  local_bytes: number;
  remote_bytes: number;
  oldest: number;
  newest: number;
};

export type StreamsGroup = {
  status: string[];
  threads: StreamsThread[];
};

export type StreamsThread = {
  member: string;
  process: string;
  endpoint: string;
  active: string[];
  standby: string[];
};

export type TopicTable = {
  table: string;
  location: string;
  broker: number;
  state: string;
  reason?: string;
  complete_through?: string;
  lag_ms: number;
  rows: number;
  dead_letters: number;
  missed: number;
  misfits: number;
  advice?: string[];
  notice?: string;
};

export type TableGap = {
  table: string;
  partition: number;
  from: number;
  to: number;
};
export const PathTier = "/api/v1/tier";

export type TierStatus = {
  broker: number;
  partitions: TierPartition[];
  storage_class?: string;
  attachments?: Attachment[];
  risk?: (Risk | null);
};

export type TierPartition = {
  topic: string;
  topic_id: string;
  partition: number;
  start: number;
  end: number;
  log_start: number;
  local_start: number;
  high_watermark: number;
  log_end: number;
  segments: number;
  bytes: number;
  plain_bytes: number;
  local_bytes: number;
  leader: number;
  leader_epoch: number;
  upload_lag_bytes: number;
  at_risk_ms?: (number | null);
  state?: string;
  attached?: boolean;
  index?: (TierIndex | null);
};

export type TierIndex = {
  terms: string[];
  reported: boolean;
  indexed_bytes: number;
  pending_bytes: number;
  objects: number;
  bytes: number;
  error?: string;
  undecodable_bytes?: number;
  exempt_bytes?: number;
  fields?: string[];
};

export type TierObjects = {
  topic: string;
  topic_id: string;
  entries: TierEntry[];
  next?: string;
};

export type TierEntry = {
  topic: string;
  partition: number;
  base_offset: number;
  end_offset: number;
  leader_epoch: number;
  upload_id: string;
  key: string;
  bytes: number;
  plain_bytes: number;
  packed: boolean;
  max_timestamp: number;
};

export type TierDrop = {
  topic: string;
  dry_run: boolean;
  partitions: TierDropPartition[];
};

export type TierDropPartition = {
  partition: number;
  from: number;
  to: number;
  error?: string;
};

export type Error = {
  error: string;
};
export const PathTopics = "/api/v1/topics";

export type Topics = {
  page: Page;
  topics: TopicRow[];
  internal: number;
  silent: number[];
  create: Action;
};

export type TopicRow = {
  name: string;
  internal: boolean;
  partitions: number;
  offline: number;
  replicas: number;
  tiered: boolean;
  compacted: boolean;
  offsets: string;
  rate: number;
  local_bytes: number;
  remote_bytes: number;
  group_count: number;
  groups: GroupLag[];
  attached?: boolean;
  link?: string;
};

export type GroupLag = {
  group: string;
  lag: string;
};

export type NewTopic = {
  name: string;
  partitions?: number;
  replicas?: number;
  settings?: Record<string, string>;
};

export type Topic = {
  summary: TopicRow;
  topic_id: string;
  oldest: number;
  newest: number;
  partitions: TopicPartition[];
  silent: number[];
  actions: TopicActions;
  table?: (TopicTable | null);
  source?: (TopicSource | null);
};

export type TopicActions = {
  read: Action;
  produce: Action;
  see_settings: Action;
  alter_settings: Action;
  see_acls: Action;
  add_partitions: Action;
  compact: Action;
  delete: Action;
};

export type TopicPartition = {
  partition: number;
  leader: number;
  replicas: number[];
  isr: number[];
  start: string;
  local_start: string;
  end: string;
  local_bytes: number;
  remote_bytes: number;
};

export type TopicGroups = {
  page: Page;
  groups: GroupRow[];
  silent: number[];
};

export type TopicSettings = {
  settings: Setting[];
  alter: Action;
};

export type Setting = {
  name: string;
  value: string;
  origin: string;
  default: string;
  type: string;
  help: string;
};

export type SettingsChange = {
  set?: Record<string, string>;
  reset?: string[];
};

export type SettingsPreview = {
  change: SettingsChange;
  removes: boolean;
  warnings: string[];
};

export type TopicACLs = {
  authorizer: boolean;
  acls: TopicACL[];
  otherwise: string;
};

export type TopicACL = {
  acl: ACL;
  why: string;
};

export type TopicLoss = {
  summary: TopicRow;
  readers: string[];
  silent: number[];
  undo: boolean;
};

export type MorePartitions = {
  total: number;
};
export const PathUndo = "/api/v1/undo";

export type Undo = {
  topics: DeletedTopic[];
  records: HiddenRecords[];
  off?: string;
  change: Action;
};

export type DeletedTopic = {
  topic: string;
  topic_id: string;
  deleted_at: number;
  left_ms: number;
  bytes: number;
  name_taken: boolean;
  partitions: DeletedPartition[];
  groups: string[];
  moved: MovedOffset[];
};
export const UndoComplete = "complete";
export const UndoUploading = "uploading";
export const UndoUnsure = "unsure";

export type DeletedPartition = {
  partition: number;
  start: number;
  end: number;
  state: string;
  brokers: number[];
  aborted_transactions: number;
};

export type MovedOffset = {
  group: string;
  partition: number;
  committed: number;
  restored: number;
};

export type HiddenRecords = {
  topic: string;
  topic_id: string;
  partition: number;
  from: number;
  to: number;
  bytes: number;
  left_ms: number;
  held: boolean;
};

export type UndoTopic = {
  topic_id?: string;
  as?: string;
  accept_loss?: boolean;
};

export type UndoneTopic = {
  topic: string;
  deleted: DeletedTopic;
};

export type UndoRecords = {
  settings?: Record<string, string>;
};

export type UndoneRecords = {
  records: HiddenRecords[];
  hidden_again: HiddenRecords[];
  skipped: SkippedRange[];
  groups_unknown: boolean;
  table_gaps: TableGap[];
  table_unknown: boolean;
};

export type SkippedRange = {
  group: string;
  partition: number;
  from: number;
  to: number;
};

export type UndoDrop = {
  topic_id?: string;
};

export type Dropped = {
  topics: DeletedTopic[];
  records: HiddenRecords[];
};
export const PathVerify = "/api/v1/verify";

export type Verification = {
  broker: number;
  unanswered: number[];
  topics: string[];
  depth: string;
  scrub: boolean;
  running: boolean;
  partitions: number;
  verified: number;
  objects: number;
  bytes: number;
  started_at: number;
  ended_at: number;
  found: Record<string, number>;
  findings: Finding[];
  error?: string;
  avoided?: (AvoidedReads | null);
  metadata?: (MetadataComparison | null);
};

export type MetadataComparison = {
  index: number;
  compared: number[];
  missing: number[];
  differing: number[];
  kinds: string[];
};

export type AvoidedReads = {
  storage_class: string;
  objects: number;
  bytes: number;
};

export type Finding = {
  kind: string;
  topic: string;
  partition: number;
  base_offset: number;
  end_offset: number;
  key: string;
  detail: string;
  resolved: boolean;
  advice: string;
};
export const PathGarbage = "/api/v1/garbage";

export type Garbage = {
  grace: number;
  checkpoints: number;
  pins: number;
  due: number;
  at: number;
  error?: string;
  without_checkpoint?: boolean;
};
