name: Bug / 缺陷
description: Write in English or Chinese. For a vulnerability, see SECURITY.md. 可用中文填写；安全漏洞请见 SECURITY.md。
labels: [bug]
body:
  - type: textarea
    id: steps
    attributes:
      label: What did you do? / 复现步骤
      description: The command or the code, without tokens and Secrets. 请附上命令或代码，并去掉令牌和 Secret。
    validations: {required: true}
  - type: textarea
    id: result
    attributes:
      label: What happened, and what did you expect? / 实际结果与预期结果
    validations: {required: true}
  - type: textarea
    id: versions
    attributes:
      label: Versions / 版本
      description: "`hark version`, `go list -m github.com/gocampus/hark`, `kubectl version`"
      render: text
    validations: {required: true}
