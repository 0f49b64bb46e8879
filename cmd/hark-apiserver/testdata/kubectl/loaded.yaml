# What hark-apiserver --load begins with.
apiVersion: v1
kind: Pod
metadata: {name: other}
spec:
  nodeName: elsewhere # the story leaves it alone
  containers: [{name: main, image: "nginx:1.27"}]
status: {phase: Running}
