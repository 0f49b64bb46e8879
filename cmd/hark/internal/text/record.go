package text

// Texts of hark record, hark record show and hark replay.
var (
	RecordShort = message("Record changes of objects to a file", "把对象的变化录制到文件")
	RecordLong  = message(`Record changes of objects to a file: first the existing objects, then each event with its
time and cause. "hark replay" prints the events again. The file is compressed JSON, one
document per line: zstdcat FILE | jq

Only you can read the file, and it never replaces another one. A crash loses less than
the last second. Values of Secrets are never written. --redact hides other fields, but
still shows when they change.

TYPE and NAME work as for "hark watch".`,
		`录制对象发生的变化：先是初始状态，再是每个事件及其时间和原因。文件是压缩的逐行 JSON，
可用 "zstdcat FILE | jq" 查看，用 hark replay 重放。

文件只有本人可读，且从不覆盖已有文件。崩溃时最多丢失最后一秒的内容。Secret 的值
一律不会写入；--redact 可隐去其他字段，但仍能看出它们何时变化。

TYPE 的写法、等待和筛选与 hark watch 相同。`)
	RecordExamples = message(`# Pods of the current namespace, until Ctrl+C
{command} record -o pods.hark pods
# Several kinds in all namespaces, without their data
{command} record -o shop.hark pods,deployments,configmaps -A --redact data
# Show the content
{command} record show shop.hark`,
		`# 当前命名空间的 Pod，直到 Ctrl+C
{command} record -o pods.hark pods
# 所有命名空间的几种类型，隐去 data 字段
{command} record -o shop.hark pods,deployments,configmaps -A --redact data
# 显示录制的内容
{command} record show shop.hark`)

	ShowShort = message("Show the content of a recording", "显示录制文件的内容")
	ShowLong  = message(`Show the content of a recording: its time and server, the number of objects and events of
each kind, and the time of the first and last event of each object. With --diff or
TYPE/NAME it also shows each version of an object, and what changed.`,
		`显示录制的内容：时间和 API server，每种类型的对象数和事件数，每个对象第一个和最后
一个事件的时间。加 --diff 或给出 TYPE/NAME 时，还显示对象的每个版本和其中的变化。`)
	ShowExamples = message(`{command} record show shop.hark
# The history of one object
{command} record show shop.hark deployment/web`,
		`{command} record show shop.hark
# 单个对象的历史
{command} record show shop.hark deployment/web`)

	ReplayShort = message("Replay a recording", "重放录制文件")
	ReplayLong  = message(`Print a recording as "hark watch" would have printed it, at the recorded speed or faster.

--from and --to select a part. Objects that exist at --from come first, as Added. A file
that was cut off by a crash is played up to its end, and a message on stderr says so.
FILE can be - for standard input.

With -- CMD the program runs for the changed objects, as with "hark run". hark ends when
the recording is over and all objects are done or parked. The program gets the recorded
objects. Its KUBECONFIG leads to no cluster, unless --context or --kubeconfig names one.`,
		`重放录制文件，输出与 hark watch 当时的输出相同，速度可与录制时相同，也可更快。

--from 和 --to 选取其中一段：--from 时刻已有的对象先以 Added 列出。因崩溃而不完整的
文件会播放到断点为止，并在 stderr 上说明。FILE 为 - 时从标准输入读取。

加 -- CMD 时，与 hark run 一样为变化的对象运行程序。录制播放完毕，且所有对象都已完成
或搁置后，hark 结束。程序收到的是对象当时的状态。它的 KUBECONFIG 默认不指向任何集群；
如需访问集群，请用 --context 或 --kubeconfig 指定。`)
	ReplayExamples = message(`# Without pauses, with the changed fields
{command} replay pods.hark --speed max --diff
# Two minutes of it, ten times as fast, as JSON
{command} replay pods.hark --from 10:12:00 --to 10:14:00 --speed 10 -o json
# Run a program, as hark run does
{command} replay pods.hark --speed max -- ./script
# Serve it to any client
hark-apiserver --load pods.hark --replay`,
		`# 不停顿地播放，并显示改了哪些字段
{command} replay pods.hark --speed max --diff
# 其中两分钟，十倍速，输出 JSON
{command} replay pods.hark --from 10:12:00 --to 10:14:00 --speed 10 -o json
# 运行程序，与 hark run 相同
{command} replay pods.hark --speed max -- ./script
# 作为 API server，供任何客户端使用
hark-apiserver --load pods.hark --replay`)

	Recording       = message("Recording {kinds} events to {file}, Ctrl+C to quit", "录制 {kinds} 事件到 {file}，Ctrl+C 退出")
	AlsoRecording   = message("Recording to {file}", "录制到 {file}")
	Recorded        = message("recorded {events} {events:event|events}, {bytes} bytes: {file}", "已录制 {events} 个事件，{bytes} 字节：{file}")
	TryShow         = message("try: {command} record show {file}", "try: {command} record show {file}")
	RecordStopped   = message("the recording ends here, watching goes on: {reason}", "录制到此为止，监听继续：{reason}")
	RecordBroken    = message("writing the recording failed: {reason}", "录制无法继续写入：{reason}")
	TryShowBroken   = message("df {folder}; what was recorded before can be read: {command} record show {file}", "df {folder}；之前录制的内容可以读取：{command} record show {file}")
	RecordExists    = message("{file} exists and is not empty", "{file} 已存在且非空")
	TryAnotherFile  = message("another file, or rm {file}", "换一个文件名，或 rm {file}")
	NeedsFile       = message("a file is needed: -o FILE, or -o - for standard output", "需要指定文件：-o FILE，或 -o - 表示标准输出")
	NotOnTerminal   = message("a recording cannot be written to a terminal", "录制内容不能输出到终端")
	OnlyWithRecord  = message("--{flag} needs --record FILE", "--{flag} 需要与 --record FILE 合用")
	StdoutTaken     = message("--record needs a file: events go to standard output", "--record 需要文件：标准输出用于打印事件")
	BadSpeed        = message("--speed must be a number above 0, or max, not {value}", "--speed 必须是大于 0 的数，或 max，不能是 {value}")
	BadTime         = message("--{flag} must be a time such as 2026-03-01T10:12:00Z, 10:12:00 or 90s, not {value}", "--{flag} 必须是时间，如 2026-03-01T10:12:00Z、10:12:00 或 90s，不能是 {value}")
	FromAfterEnd    = message("the last change was recorded at {time}, before --from: this is the state after it", "最后一次变化录制于 {time}，早于 --from：以下是其后的状态")
	NextDay         = message("the recording began later in the day: --{flag} is read as {time}", "录制开始于当天更晚的时间：--{flag} 按 {time} 处理")
	TimesReversed   = message("--from must not be after --to", "--from 不能晚于 --to")
	OnlyWithProgram = message("--{flag} needs a program: -- CMD", "--{flag} 需要程序：-- CMD")
	NotWithProgram  = message("--{flag} cannot be used with -- CMD, which prints no events", "--{flag} 不能与 -- CMD 合用：此时不打印事件")
	ReplayRunning   = message("Running {command} for the {kinds} events of {time} in {file}, Ctrl+C to quit", "对 {file} 中 {time} 的 {kinds} 事件运行 {command}，Ctrl+C 退出")
	OneRecording    = message("{command} needs one recording", "{command} 需要一个录制文件")
	NotARecording   = message("{file} is not a recording: {reason}", "{file} 不是录制文件：{reason}")
	RecordingCut    = message("the recording ends here, the file is incomplete (byte {offset}): {file}", "录制到此为止，文件不完整（第 {offset} 字节处）：{file}")
	RecordingOpen   = message("the recording has no end: its program was killed or crashed, or is still recording", "录制没有结束标记：程序被终止或崩溃了，或仍在录制")
	RecordingDamage = message("the recording is damaged: {reason}", "录制文件已损坏，无法继续读取：{reason}")
	TryWhole        = message("zstd -t {file}; everything before byte {offset} was read", "zstd -t {file}；第 {offset} 字节之前的内容已读出")
	Replaying       = message("Replaying {kinds} events of {time} from {file}, Ctrl+C to quit", "重放 {file} 中 {time} 的 {kinds} 事件，Ctrl+C 退出")
	NoSuchObject    = message("the recording has no {name}", "录制中没有 {name}")

	ShowHead     = message("{file}: recorded {from} to {to} ({time})", "{file}：录制于 {from} 至 {to}（{time}）")
	ShowServer   = message("server {version}", "API server 版本 {version}")
	ShowRedacted = message("redacted: values of Secrets, {paths}", "已隐去：Secret 的值、{paths}")
	ShowStream   = message("{kind} {scope}: {initial} at the beginning, {events} {events:event|events}, {final} at the end", "{kind}{scope}：开始时 {initial} 个，{events} 个事件，结束时 {final} 个")
	ShowAll      = message("in all namespaces", "（所有命名空间）")
	ShowCluster  = message("of the cluster", "（集群级）")
	ShowIn       = message("in {namespace}", "（位于 {namespace}）")
)
